#pragma once

/* The steps of a repair. Only folders under mail/ include this. */

#include "mail/repair/repair.h"
#include "mail/store/internal.h"
#include "mail/vault/internal.h"

/* Puts message rows right by the log, as far back as that is whole. Tables besides them and the
 * places have lives of their own. The scope may stop it; NULL: nobody does. */
MUST_CHECK struct error *repair_by_log(struct op *op, struct mail_store *store,
	struct account_id account, const struct repair_scope *scope,
	struct account_repair_report *inout_report);

/* Of some messages of one mailbox only, and their places there. */
MUST_CHECK struct error *repair_messages_by_log(struct op *op, struct mail_store *store,
	struct account_id account, struct mailbox_id mailbox, const struct uid_set *uids,
	struct account_repair_report *inout_report);

/* Looks through all mailboxes of the account for these messages (keys: message_id) and writes their
 * places again. Those that it has are put into `inout_found`; all of them as long as it has
 * messages whose rows are lost for good. Reads every row of the account, and its log. */
MUST_CHECK struct error *restore_locations(struct op *op, struct mail_store *store,
	struct account_id account, const struct hash_map *wanted, struct hash_map *inout_found);

/* Holds the rows, the map and the counts of one mailbox against each other. */
MUST_CHECK struct error *repair_mailbox(struct op *op, struct mail_store *store,
	struct account_id account, struct slice path, const struct repair_scope *scope,
	struct account_repair_report *inout_report);
/* Deletions before this MODSEQ are not held against the log. */
uint64_t vault_solved_from(void);
/* As repair_by_log, of the vault's rows alone and from this MODSEQ on. */
MUST_CHECK struct error *repair_vault_by_log(struct op *op, struct mail_store *store,
	struct account_id account, uint64_t from, struct account_repair_report *inout_report);
/* While the log is read: makes room in `marks` for the deletion that made this row of the vault,
 * and notes there what a later row of the log tells of it. */
void vault_expect_marks(
	struct op *op, struct hash_map *marks, struct arena *arena, const struct row_change *vault);
void vault_note_mark(const struct hash_map *marks, const struct log_row *row);
/* Holds the rows that show deleted messages against the log's changes, which reach up to now. */
struct vault_bounds {
	uint64_t whole_from; /* the log has a hole before */
	uint64_t applied;    /* rows of later changes are still owed */
	uint64_t version;    /* as repair_bounds has it */
	const struct hash_map *marks;
	const struct repair_scope *scope;
};
MUST_CHECK struct error *repair_vault(struct op *op, struct mail_store *store,
	struct account_id account, const struct row_changes *changes,
	const struct vault_bounds *bounds, struct repair_report *inout_report);
/* The same for the keys of deliveries. */
MUST_CHECK struct error *repair_idempotency_keys(struct op *op, struct engine *engine,
	const struct row_changes *changes, const struct repair_bounds *bounds,
	struct repair_report *inout_report);
/* Holds the places of messages that were stored before `before_us` against the mailbox's rows. */
MUST_CHECK struct error *repair_locations(struct op *op, struct mail_store *store,
	struct account_id account, const struct mailbox_status *mailbox, uint64_t before_us,
	const struct repair_scope *scope, struct repair_report *inout_report);
/* The MODSEQ up to which the account's rows are written. */
MUST_CHECK struct error *read_applied(
	struct op *op, struct mail_store *store, struct account_id account, uint64_t *ret_applied);
MUST_CHECK struct error *repair_keep_pace(
	struct op *op, const struct repair_scope *scope, size_t rows);

/* The rows that list what is shared are there: adds to the report. */
MUST_CHECK struct error *repair_grants(struct op *op, struct mail_store *store,
	struct account_id account, struct account_repair_report *inout_report);
