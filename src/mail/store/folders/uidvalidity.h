#pragma once

/* Renews UIDVALIDITY after data has been rolled back, so that no client takes a reused UID for a
 * message that it already knows. Messages keep their UIDs. Each mailbox records its former values,
 * because POP3 UIDLs and export records name a message by the UIDVALIDITY at its arrival. */

#include "mail/store/store.h"

struct uidvalidity_history {
	uint32_t current;
	/* For each renewal, oldest first: UIDNEXT at the time and the replaced value, as two u32.
	 */
	struct slice former;
	/* If not 0, POP3 UIDLs use this value instead of the mailbox's first UIDVALIDITY, which was
	 * kept from another server and may not be unique in the account. */
	uint32_t uidl_validity;
};

/* The result borrows from the mailbox row. */
struct uidvalidity_history uidvalidity_history_of(const struct account_mailbox *row);

/* ERR_NOT_FOUND: no such mailbox. */
MUST_CHECK struct error *uidvalidity_history_get(struct op *op, struct mail_store *store,
	struct account_id account, struct mailbox_id mailbox,
	struct uidvalidity_history *ret_history);

/* Returns the UIDVALIDITY that the mailbox had when it assigned this UID, or its `uidl_validity`.
 * With the UID, it is unique in the account. */
uint32_t uidvalidity_at_arrival(struct uidvalidity_history history, uint32_t uid);

/* Does this pair of UIDVALIDITY and UID, recorded at some earlier time, name the message that has
 * the UID now? */
bool uidvalidity_is_valid_for_uid(
	struct uidvalidity_history history, uint32_t uidvalidity, uint32_t uid);

/* For plan functions: renews one mailbox. */
void plan_renew_mailbox(
	struct op *op, struct commit_plan *plan, struct buf *entry, struct mailbox_id id);

/* Raises UIDNEXT past the UIDs that lost commits may have assigned in the `idle_us` since the last
 * known commit. */
void uidvalidity_skip_lost_uids(struct arena *arena, struct account_mailbox *row, uint64_t idle_us);

enum renewal_outcome {
	RENEWAL_DONE,
	RENEWAL_ELSEWHERE, /* the account must be renewed in its home data centre */
	RENEWAL_DAMAGED,   /* the account cannot be read or changed, so it assigns no UIDs either */
};

struct renewal {
	struct account_id account;
	struct slice address; /* empty if it cannot be read */
	enum renewal_outcome outcome;
};

/* Renews every mailbox of the account in one commit. ERR_NOT_FOUND: no such account. */
MUST_CHECK struct error *uidvalidity_renew(struct op *op, struct mail_store *store,
	struct account_id account, struct renewal *ret_renewal);

/* Call this after a renewal if a UID of INBOX may have named two messages. INBOX's former
 * UIDVALIDITYs then no longer identify any message, so POP3 clients and exports copy its mail
 * again. */
MUST_CHECK struct error *uidvalidity_renew_uidls(
	struct op *op, struct mail_store *store, struct account_id account);

/* Renews the account that follows `after` (nil: the first). *ret_found is false if no account
 * follows. */
MUST_CHECK struct error *uidvalidity_renew_next(struct op *op, struct mail_store *store,
	struct account_id after, bool *ret_found, struct renewal *ret_renewal);

/* Keeps UIDVALIDITY, and skips the UIDs that lost mail may have had. */
MUST_CHECK struct error *uidvalidity_skip_uids(
	struct op *op, struct mail_store *store, struct account_id account);
