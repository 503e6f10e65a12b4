/* Pins of single generations: see pins.h. */

#include "storage/commit/commit_private.h"

struct account_id commit_pin(struct commit *commit, struct account_id account, uint32_t generation)
{
	/* This reference keeps the pin in the cache until it is unpinned. */
	struct commit_account *pin = account_get(commit, (struct account_id){uuid_random()});
	pin->owner = account;
	pin->is_pinned = true;
	pin->generation = generation;
	return pin->id;
}

struct error *commit_pin_rows(struct op *op, struct commit *commit, struct account_id account,
	struct epoch epoch, const struct engine_rows *rows, struct account_id *ret_pin)
{
	*ret_pin = commit_pin(commit, account, epoch.generation);
	struct commit_account *pin = account_get(commit, *ret_pin);
	mutex_lock(&pin->lock);
	struct error *err = head_build(op, rows, &pin->head);
	pin->head.epoch = epoch;
	pin->head.is_copy = pin->is_frozen = true;
	mutex_unlock(&pin->lock);
	account_put(commit, pin);
	if (err)
		commit_unpin(commit, *ret_pin);
	return err;
}

void commit_unpin(struct commit *commit, struct account_id pin)
{
	struct commit_account *account = account_get(commit, pin);
	account_put(commit, account);
	account_drop(commit, account);
}

void commit_on_lost_home(struct commit *commit,
	struct error *(*take_over)(
		struct op *op, void *context, struct account_id account, uint64_t until_ns),
	void *context)
{
	commit->take_over = take_over;
	commit->take_over_context = context;
}

struct error *commit_adopt(struct op *op, struct commit *commit, struct account_id account)
{
	uint64_t modseq;
	struct error *err = commit_read_serial(op, commit, account);
	schedule_all_work(commit, account);
	TRY(err);
	TRY(commit_stored_modseq(op, commit, account, &modseq));
	if (commit->listener)
		commit->listener(commit->listener_context, account, modseq);
	return NULL;
}
