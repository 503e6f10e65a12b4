#pragma once

/* Decides whether an account may use a sender address. */

#include "users/directory/account.h"

/* The account must have the right to use every address in From and Sender. A message that the
 * account passes on with Resent-From may keep an author from another domain. The text of an
 * ERR_DENIED says what is wrong. */
MUST_CHECK struct error *submission_check_author(
	struct op *op, struct accounts *accounts, struct account_id account, struct slice content);

/* Checks the author of a Sieve script's message. A script never has its owner's right to send for a
 * whole domain. */
MUST_CHECK struct error *submission_check_script_author(
	struct op *op, struct accounts *accounts, struct account_id account, struct slice content);

/* Checks the author of an automatic reply, which a disabled user may send too. */
MUST_CHECK struct error *submission_check_reply_author(
	struct op *op, struct accounts *accounts, struct account_id account, struct slice content);

/* Returns ERR_DENIED unless the account may use this envelope sender. An account that may send as
 * itself may also use the null sender, as read receipts do (RFC 8098 3). */
MUST_CHECK struct error *submission_check_sender(
	struct op *op, struct accounts *accounts, struct account_id account, struct slice sender);

/* Checks a message that the user's script has edited. ERR_DENIED: a changed From, Sender or
 * Resent-From field names an address that is not the user's. */
MUST_CHECK struct error *submission_check_edited_author(struct op *op, struct accounts *accounts,
	struct account_id account, struct slice original, struct slice edited);
