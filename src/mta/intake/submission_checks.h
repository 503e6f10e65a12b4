#pragma once

/* What a submission server does to a message (RFC 6409): it checks the author and completes the
 * header. */

#include "mta/envelope/sender_check.h"
#include "mta/local/deliver.h"

/* The fields to put before the content: Date, Message-ID and From, where they are missing.
 * `author` may be empty. */
struct slice submission_missing_fields(
	struct op *op, struct slice content, struct slice author, const char *server_name);

/* The content without Bcc fields; the same slice if it has none. */
struct slice submission_remove_bcc(struct arena *arena, struct slice content);

/* Ends each line with CRLF, and turns other CRs into spaces. `was_stuffed`: the content came by
 * DATA, which removes a doubled dot only after CRLF. The same slice if nothing changes. */
struct slice submission_fix_line_ends(struct arena *arena, struct slice content, bool was_stuffed);

/* Repairs line ends, checks the author if asked, removes Bcc, repairs the header, adds missing
 * fields, and marks the mail for signing. `account` is nil for a trusted network. */
MUST_CHECK struct error *submission_prepare(struct op *op, const struct delivery_service *service,
	struct account_id account, bool checks_author, struct delivery_mail *mail);
