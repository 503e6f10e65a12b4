#pragma once

/* Arguments of APPEND and REPLACE (RFC 9051 6.3.12, RFC 3502, RFC 4469, RFC 8508). Private to
 * front/imap. */

#include "front/imap/parse/imap_parser.h"
#include "mail/store/mailbox.h"

/* A literal, or a URL of stored data. */
struct append_part {
	bool is_url;
	struct slice text;
};

struct append_message {
	struct imap_flags flags;
	uint64_t internal_date_us; /* 0: now */
	bool is_catenated;
	struct append_part *parts; /* one, unless it is catenated */
	size_t part_count;
};

struct append_args {
	struct slice path;
	struct append_message *messages; /* has room for APPEND_BATCH_MAX */
	size_t count;
	bool may_utf8; /* "UTF8 (…)" is accepted (RFC 9755 4) */
};

/* Parses from the space before the mailbox name to the end of the command. */
MUST_CHECK struct error *imap_append_parse(
	struct op *op, struct imap_args *args, bool may_utf8, struct append_args *ret_append);

/* ---- imap_catenate.c ---- */

struct imap_session;

/* Appends the message's parts to `out`, which may grow to `most` bytes. */
MUST_CHECK struct error *imap_catenate(struct op *op, struct imap_session *session,
	struct imap_args *args, const struct append_message *message, uint64_t most,
	struct buf *out);
