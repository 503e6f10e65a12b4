/* Lets reads and commits that find damage call the repair layer above. */

#include "mail/store/internal.h"

struct error *read_repair_messages(struct op *op, struct mail_store *store,
	struct account_id account, struct mailbox_id mailbox, const struct uid_set *uids,
	bool *ret_repaired)
{
	*ret_repaired = false;
	return store->repair
		       ? store->repair->messages(op, store, account, mailbox, uids, ret_repaired)
		       : NULL;
}

static struct error *repair_account(struct op *op, struct mail_store *store,
	struct account_id account, bool with_maps, bool *ret_repaired)
{
	*ret_repaired = false;
	return store->repair ? store->repair->account(op, store, account, with_maps, ret_repaired)
			     : NULL;
}

struct error *read_repair_account(
	struct op *op, struct mail_store *store, struct account_id account, bool *ret_repaired)
{
	return repair_account(op, store, account, true, ret_repaired);
}

bool read_repair_vault(
	struct op *op, struct mail_store *store, struct account_id account, uint64_t from)
{
	return store->repair && store->repair->vault(op, store, account, from);
}

/* The repair's own writes may be uncertain, but the caller's change was certainly not written, so
 * the error must not say otherwise. */
static struct error *repair_failed(struct op *op, struct error *failure)
{
	bool is_certain = error_nothing_written(failure);
	struct error *err = op_wrap(op, failure, "repair the rows that the change reads");
	if (!is_certain)
		error_reclassify(err, ERR_UNAVAILABLE);
	return err;
}

struct error *commit_with_repair(struct op *op, struct mail_store *store, struct account_id account,
	struct commit_change *change, const bool *rows_are_behind)
{
	bool is_repaired;
	struct error *err = commit_run(op, store->commit, account, change);
	/* On a shared engine, a plan attributes a mismatch between the rows and the head to another
	 * node's commit. Damaged rows therefore end in ERR_CONFLICT when the retries run out. */
	bool may_be_rows = err && err->kind == ERR_CONFLICT && *rows_are_behind;
	if (!err || (err->kind != ERR_CORRUPT && !may_be_rows))
		return err;
	struct error *failure = repair_account(op, store, account, !*rows_are_behind, &is_repaired);
	if (failure && failure->kind != ERR_CORRUPT)
		return repair_failed(op, failure);
	return failure || !is_repaired ? err : commit_run(op, store->commit, account, change);
}
