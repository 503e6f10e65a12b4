#pragma once

/* Parses an SMTP server's replies (RFC 5321 4.2). Pure functions. */

#include "base/arena.h"

#define SMTP_RESPONSE_MAX KIB(16)
#define SMTP_TEXT_MAX 900
#define SMTP_STATUS_SIZE 12

struct smtp_response {
	unsigned code;    /* 200 to 599 */
	struct slice raw; /* all lines with their ends; borrowed from the input */
};

enum smtp_parsed { SMTP_INCOMPLETE, SMTP_COMPLETE, SMTP_MALFORMED, SMTP_TOO_LONG };

/* Parses the reply at the start of `input`. The code of its last line counts. Blank lines before
 * it, and lines without a code inside it, are skipped. */
enum smtp_parsed smtp_response_parse(struct slice input, struct smtp_response *ret_response);

/* The reply on one line, with its code once, as smtp_printable() returns it. */
struct slice smtp_response_text(struct arena *arena, const struct smtp_response *response);

/* The enhanced status code (RFC 3463), or X.0.0 if the reply has none that fits its code. */
void smtp_response_status(
	const struct smtp_response *response, char ret_status[static SMTP_STATUS_SIZE]);

/* Valid UTF-8 without control characters, of at most SMTP_TEXT_MAX bytes. */
struct slice smtp_printable(struct arena *arena, struct slice text);

enum smtp_extension {
	SMTP_OFFERS_PIPELINING = 1 << 0,
	SMTP_OFFERS_SIZE = 1 << 1,
	SMTP_OFFERS_8BITMIME = 1 << 2,
	SMTP_OFFERS_CHUNKING = 1 << 3,
	SMTP_OFFERS_BINARYMIME = 1 << 4,
	SMTP_OFFERS_SMTPUTF8 = 1 << 5,
	SMTP_OFFERS_DSN = 1 << 6,
	SMTP_OFFERS_MT_PRIORITY = 1 << 7,
	SMTP_OFFERS_STARTTLS = 1 << 8,
	SMTP_OFFERS_REQUIRETLS = 1 << 9,
	SMTP_OFFERS_AUTH_PLAIN = 1 << 10,
	SMTP_OFFERS_AUTH_LOGIN = 1 << 11,
	SMTP_OFFERS_AUTH_XOAUTH2 = 1 << 12,
};

struct smtp_offer {
	unsigned extensions;
	uint64_t max_size; /* 0: no limit is announced */
};

/* The extensions in a reply to EHLO. */
struct smtp_offer smtp_response_offer(const struct smtp_response *response);

/* The first word of the text, which is the server's name in a greeting and a reply to EHLO. */
struct slice smtp_response_name(const struct smtp_response *response);
