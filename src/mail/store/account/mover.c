#include "mail/store/account/mover.h"

#include "mail/store/internal.h"

enum lock_change { LOCK, CLAIM, UNLOCK };

static struct error *plan_lock(struct op *op, struct commit_plan *plan, void *context)
{
	const enum lock_change *change = context;
	struct account_static *state = plan_state(plan);
	bool is_locked = !uuid_is_nil(state->mover);
	if (*change == CLAIM && !is_locked)
		return op_fail(op, ERR_INVALID, "the account is not marked for a move");
	if (*change != CLAIM && is_locked == (*change == LOCK))
		return NULL;
	if (*change == LOCK && state->used_count)
		return op_fail(op, ERR_INVALID,
			"the account has mail here; use holdfastctl import imap to add to it");
	state->mover = *change == UNLOCK ? (struct uuid){0} : *change == CLAIM ? op->id : uuid_v7();
	const struct buf entry = log_entry_begin(&op->arena);
	plan_log(plan, buf_as_slice(&entry));
	return NULL;
}

static struct error *change_lock(
	struct op *op, struct mail_store *store, struct account_id account, enum lock_change how)
{
	struct commit_change change = {.plan = plan_lock, .context = &how, .commits_if_noop = true};
	if (store->maildrops)
		return op_fail(op, ERR_INVALID, "users cannot be moved into a POP3-only store");
	return commit_run(op, store->commit, account, &change);
}

struct error *account_lock(struct op *op, struct mail_store *store, struct account_id account)
{
	return change_lock(op, store, account, LOCK);
}

struct error *account_claim(struct op *op, struct mail_store *store, struct account_id account)
{
	return change_lock(op, store, account, CLAIM);
}

struct error *account_unlock(struct op *op, struct mail_store *store, struct account_id account)
{
	return change_lock(op, store, account, UNLOCK);
}

struct error *account_is_locked(
	struct op *op, struct mail_store *store, struct account_id account, bool *ret_is_locked)
{
	struct account_static state;
	TRY(commit_read_state(op, store->commit, account, &state));
	*ret_is_locked = !uuid_is_nil(state.mover);
	return NULL;
}

struct error *account_require_unlocked(
	struct op *op, struct mail_store *store, struct account_id account)
{
	bool is_locked;
	TRY(account_is_locked(op, store, account, &is_locked));
	return is_locked ? op_fail(op, ERR_INVALID, "the user still lives on the old server")
			 : NULL;
}

struct error *plan_check_writable(struct op *op, struct commit_plan *plan)
{
	struct uuid mover = plan_state(plan)->mover;
	if (op->is_mover)
		return uuid_equal(mover, op->id)
			       ? NULL
			       : op_fail(op, ERR_CANCELLED,
					 "another command has taken over the move");
	if (uuid_is_nil(mover))
		return NULL;
	/* A task gets a permanent error. Otherwise it would retry until the move is complete, and
	 * then change mail that it was not meant for. */
	bool is_task = op->actor.kind == ACTOR_TASK || op->actor.kind == ACTOR_UNDO;
	return op_fail(op, is_task ? ERR_DENIED : ERR_UNAVAILABLE,
		"the user still lives on the old server");
}
