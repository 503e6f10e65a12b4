#pragma once

/* Keywords by name. A message stores one bit for each of its mailbox's keyword slots. A slot that
 * no message uses may get another name, so bits mean something only together with the slot names
 * of the same moment. */

#include "storage/commit/commit.h"
#include "mail/store/mailbox.h"
#include "mail/model/keywords.h"
#include "storage/schema/account.h"

/* Returns the keyword slots that at least one message uses. It reads every message of the
 * snapshot. */
struct keyword_set snapshot_used_keywords(const struct snapshot *snapshot);
bool snapshot_takes_new_keyword(const struct snapshot *snapshot);

/* Returns the keywords that a message has in this snapshot, or none if the snapshot lacks the
 * message. The names are borrowed from the snapshot. */
struct keyword_names message_keywords(
	struct arena *arena, const struct snapshot *snapshot, const struct message *message);

/* ---- For plan functions ---- */

MUST_CHECK struct error *mailbox_keyword_slots(
	struct op *op, const struct account_mailbox *row, struct keyword_names *ret_slots);

/* Returns the mailbox's keyword slots, with a slot assigned to each valid name in `wanted`. The
 * result is empty if `wanted` is. Call it once for all names of a change, before the change touches
 * the mailbox row, and write the result with keyword_slots_store(). ERR_LIMIT: all slots are in
 * use. */
MUST_CHECK struct error *plan_keyword_slots(struct op *op, struct mail_store *store,
	struct commit_plan *plan, struct mailbox_id mailbox, const struct keyword_names *wanted,
	struct keyword_names *ret_slots);
/* Like plan_keyword_slots(), but fails with ERR_INVALID if all slots are in use. It is for appends
 * and copies, where ERR_LIMIT means "over quota". */
MUST_CHECK struct error *plan_incoming_keywords(struct op *op, struct mail_store *store,
	struct commit_plan *plan, struct mailbox_id mailbox, const struct keyword_names *wanted,
	struct keyword_names *ret_slots);
void keyword_slots_store(
	struct arena *arena, const struct keyword_names *slots, struct account_mailbox *row);
