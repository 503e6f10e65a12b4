#pragma once

/* What a submission server does to a message (RFC 6409): it checks the author and completes the
 * header. */

#include "mta/local/deliver.h"

/* Every address in From and Sender must be the account's to use. A message that the account passes
 * on with Resent-From may keep an author from another domain. ERR_DENIED says what is wrong. */
MUST_CHECK struct error *submission_check_author(
	struct op *op, struct accounts *accounts, struct account_id account, struct slice content);

/* The fields to put before the content: Date, Message-ID and From, where they are missing.
 * `author` may be empty. */
struct slice submission_missing_fields(
	struct op *op, struct slice content, struct slice author, const char *server_name);

/* The content without Bcc fields; the same slice if it has none. */
struct slice submission_remove_bcc(struct arena *arena, struct slice content);

/* Ends each line with CRLF, and turns other CRs into spaces. `was_stuffed`: the content came by
 * DATA, which removes a doubled dot only after CRLF. The same slice if nothing changes. */
struct slice submission_fix_line_ends(struct arena *arena, struct slice content, bool was_stuffed);

/* ERR_DENIED unless the account may use this envelope sender. An account that may send as itself
 * may also use the empty one, as read receipts do (RFC 8098 3). */
MUST_CHECK struct error *submission_check_sender(
	struct op *op, struct accounts *accounts, struct account_id account, struct slice sender);

/* Repairs line ends, checks the author if asked, removes Bcc, adds missing fields, and marks the
 * mail for signing. `account` is nil for a trusted network. */
MUST_CHECK struct error *submission_prepare(struct op *op, const struct delivery_service *service,
	struct account_id account, bool checks_author, struct delivery_mail *mail);
