#pragma once

/* The steps of a repair. Only folders under mail/ include this. */

#include "mail/repair/repair.h"
#include "mail/store/internal.h"
#include "mail/vault/internal.h"

/* Repairs the account's projections from its log, as far back as the log is complete. `scope` paces
 * the repair and may stop it; it may be NULL. */
MUST_CHECK struct error *repair_by_log(struct op *op, struct mail_store *store,
	struct account_id account, const struct repair_scope *scope,
	struct account_repair_report *inout_report);

/* As repair_by_log(), for the rows and locations of some messages of one mailbox. */
MUST_CHECK struct error *repair_messages_by_log(struct op *op, struct mail_store *store,
	struct account_id account, struct mailbox_id mailbox, const struct uid_set *uids,
	struct account_repair_report *inout_report);

/* Searches all mailboxes of the account for the `wanted` messages (keyed by message_id), rewrites
 * their location rows, and adds them to `inout_found`. If any message row is lost for good, it
 * could have been any of them, so all count as found. Reads every row of the account, and its
 * log. */
MUST_CHECK struct error *restore_locations(struct op *op, struct mail_store *store,
	struct account_id account, const struct hash_map *wanted, struct hash_map *inout_found);

/* Verifies one mailbox's message rows, map and counters against each other. */
MUST_CHECK struct error *repair_mailbox(struct op *op, struct mail_store *store,
	struct account_id account, struct slice path, const struct repair_scope *scope,
	struct account_repair_report *inout_report);
/* Does the mailbox's map agree with its counters? True also if the mailbox changed meanwhile. */
MUST_CHECK struct error *map_matches_counts(struct op *op, struct mail_store *store,
	struct account_id account, const struct mailbox_status *mailbox, bool *ret_fits);
/* Deletions before this MODSEQ are not verified against the log. */
uint64_t vault_verified_from(void);
/* Like repair_by_log(), but only for the vault's rows, and from this MODSEQ on. */
MUST_CHECK struct error *repair_vault_by_log(struct op *op, struct mail_store *store,
	struct account_id account, uint64_t from, struct account_repair_report *inout_report);
/* Used while the log is read. vault_expect_marks() adds an entry to `marks` for the deletion that
 * wrote this vault row. vault_record_mark() records there a later restore or purge. */
void vault_expect_marks(
	struct op *op, struct hash_map *marks, struct arena *arena, const struct row_change *vault);
void vault_record_mark(const struct hash_map *marks, const struct log_row *row);
/* Adds an idempotency key to a list, as eight bytes that are the same for every restore or purge of
 * one deletion. */
void vault_add_key(struct buf *keys, struct slice key);
/* Do two such lists have a key in common? Sorts the first. */
bool vault_keys_overlap(struct buf *keys, const struct buf *others);
/* Verifies deletion records and vault rows against the changes derived from the log. */
struct vault_bounds {
	uint64_t gapless_from_modseq; /* the log has a gap before this MODSEQ */
	uint64_t applied;             /* later changes are not applied yet */
	uint64_t version;             /* as in struct repair_bounds */
	const struct hash_map *marks;
	const struct repair_scope *scope;
	/* NULL if the changes reach up to the present, as they must for a repair. Otherwise this
	 * receives the keys of the deletion records that are marked neither as restored nor as
	 * purged. Such a record is wrong if the rest of the log has its key. */
	struct buf *unmarked;
};
MUST_CHECK struct error *repair_vault(struct op *op, struct mail_store *store,
	struct account_id account, const struct row_changes *changes,
	const struct vault_bounds *bounds, struct repair_report *inout_report);
/* Verifies idempotency rows against the changes derived from the log. */
MUST_CHECK struct error *repair_idempotency_keys(struct op *op, struct engine *engine,
	const struct row_changes *changes, const struct repair_bounds *bounds,
	struct repair_report *inout_report);
/* Verifies the locations of messages stored before `before_us` against the mailbox's rows. */
MUST_CHECK struct error *repair_locations(struct op *op, struct mail_store *store,
	struct account_id account, const struct mailbox_status *mailbox, uint64_t before_us,
	const struct repair_scope *scope, struct repair_report *inout_report);
/* Was this UID assigned, and does neither the map nor a row have it? UIDs are never reused, so a
 * yes is final. */
MUST_CHECK struct error *repair_is_expunged_uid(struct op *op, struct mail_store *store,
	struct account_id account, struct mailbox_id mailbox, uint32_t uid, bool *ret_is);
/* Returns the MODSEQ up to which the account's projections are written. */
MUST_CHECK struct error *read_applied(
	struct op *op, struct mail_store *store, struct account_id account, uint64_t *ret_applied);
MUST_CHECK struct error *repair_keep_pace(
	struct op *op, const struct repair_scope *scope, size_t rows);

/* Restores missing rows of the index of shared mailboxes, and adds to the report. */
MUST_CHECK struct error *repair_grants(struct op *op, struct mail_store *store,
	struct account_id account, struct account_repair_report *inout_report);
