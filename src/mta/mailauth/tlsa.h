#pragma once

/* Compares TLSA records with a certificate chain, as a sender that uses DANE does (RFC 7672). No
 * I/O. */

#include "wire/dns/dns.h"

/* From the worst to the best. */
enum tlsa_match {
	TLSA_MISMATCH,
	TLSA_CERTIFICATE, /* only the whole certificate matches, which a renewal replaces */
	TLSA_LASTING,     /* its key or an issuer matches */
};

/* SMTP senders ignore any other record. */
bool tlsa_is_usable(struct slice record);

/* `chain` is certificates in DER, the server's first. */
enum tlsa_match tlsa_compare(
	struct arena *arena, const struct dns_answer *records, struct slice chain);

/* Returns "3 1 1 " and the SHA-256 of the server's key. */
const char *tlsa_for_key(struct arena *arena, struct slice chain);
