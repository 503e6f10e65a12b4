#pragma once

/* Converts domain names and IP addresses to and from text. These functions do no I/O. */

#include "wire/smtp/link.h"

/* Converts a host or domain name to lower-case ASCII without a final dot. Returns false if the name
 * is invalid. */
bool name_to_ascii(struct arena *arena, struct slice text, struct slice *ret_name);

bool ip_parse(struct slice text, union smtp_socket_address *ret_address);

/* Parses [192.0.2.1] or [IPv6:2001:db8::1], and returns the address without the decoration. */
bool ip_parse_literal(struct slice text, struct slice *ret_address);

/* `bytes` has 4 or 16 bytes. */
union smtp_socket_address ip_from_bytes(struct slice bytes);

const char *ip_text(struct arena *arena, const union smtp_socket_address *address);

/* Returns false for loopback, private, link-local, multicast and other special addresses. */
bool ip_is_public(const union smtp_socket_address *address);
