#pragma once

/* Parses service URLs, and the lines of POP3 (RFC 1939) and ManageSieve (RFC 5804) servers. Pure.
 */

#include "wire/imap/client.h"

enum remote_protocol { REMOTE_IMAP, REMOTE_POP3, REMOTE_SIEVE, REMOTE_PROTOCOLS };

struct remote_address {
	enum remote_protocol protocol;
	struct slice host;
	uint16_t port;
	enum imap_security security;
};

/* "imaps://HOST[:PORT]" or "pop3s://", and with STARTTLS "imap://", "pop3://" or "sieve://". */
bool remote_url_parse(struct slice url, struct remote_address *ret_address);

#define UIDL_LENGTH_MAX 255

bool uidl_is_valid(struct slice uidl);

/* A line of the reply to UIDL. */
bool pop3_uidl_parse(struct slice line, uint32_t *ret_number, struct slice *ret_uidl);

enum sieve_status { SIEVE_LINE_DATA, SIEVE_LINE_OK, SIEVE_LINE_NO, SIEVE_LINE_BYE };

struct sieve_line {
	enum sieve_status status;
	struct slice string; /* of data: the first one */
	struct slice rest;   /* what follows the string or the status */
	bool has_literal;    /* the line ends with "{size}" */
	uint32_t literal_size;
};

bool sieve_line_parse(struct arena *arena, struct slice line, struct sieve_line *ret_line);
