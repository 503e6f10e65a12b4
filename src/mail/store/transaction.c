/* Plans the steps of a transaction one after the other within one change. */

#include "mail/store/steps.h"

struct transacting {
	struct mail_store *store;
	struct mail_transaction *transaction;
	bool rows_are_behind;
};

static struct error *require_messages(struct op *op, struct commit_plan *plan,
	struct transacting *t, const struct mail_step *step)
{
	const struct account_mailbox *row = plan_mailbox(plan, step->mailbox);
	struct snapshot *snapshot;
	t->transaction->is_stale = !row || row->deleted_modseq;
	if (t->transaction->is_stale)
		return op_fail(op, ERR_NOT_FOUND, "no such mailbox");
	TRY(plan_snapshot(op, t->store, plan, step->mailbox, &snapshot));
	struct error *err = refuse_incomplete(op, snapshot, step->uids, &t->transaction->is_stale);
	snapshot_unref(snapshot);
	return err;
}

static struct error *require_modseq(
	struct op *op, const struct commit_plan *plan, struct mail_transaction *transaction)
{
	const struct log_row *earlier;
	size_t count;
	plan_earlier(plan, &earlier, &count);
	transaction->is_stale = transaction->if_modseq &&
				(count || plan_head(plan)->state.modseq != transaction->if_modseq);
	return transaction->is_stale ? op_fail(op, ERR_NOT_FOUND, "the account has changed") : NULL;
}

static struct error *plan_step(
	struct op *op, struct commit_plan *plan, struct transacting *t, struct mail_step *step)
{
	struct uid_set appended = {.arena = &op->arena};
	struct step_scope scope = {t->store, plan, step->mailbox, step->uids, &t->rows_are_behind};
	if (step->kind == MAIL_ENSURE_FOLDER)
		return plan_folder_step(op, plan, step);
	if (step->kind == MAIL_REQUIRE)
		return require_messages(op, plan, t, step);
	if (step->kind == MAIL_SEND) {
		plan_send_step(op, t->store, plan, step);
		return NULL;
	}
	if (step->path.len && !plan_find_path(plan, canonical_path(op, step->path), &step->to))
		return op_fail(op, ERR_NOT_FOUND, "no mailbox " SLICE_FMT, SLICE_ARG(step->path));
	if (step->of_append && step->of_append->kind == MAIL_COPY) {
		for (size_t i = 0; i < step->of_append->copied.count; i++)
			uid_set_add(&appended, step->of_append->copied.to[i]);
		scope.mailbox = step->of_append->to;
		scope.uids = &appended;
	} else if (step->of_append) {
		uid_set_add(&appended, step->of_append->appended.uid);
		scope.mailbox = step->of_append->appended.mailbox;
		scope.uids = &appended;
	}
	if (step->kind == MAIL_CHANGE_FLAGS)
		return plan_flags_step(op, &scope, step);
	return step->kind == MAIL_EXPUNGE ? plan_expunge_step(op, &scope, step)
					  : plan_copy_step(op, &scope, step);
}

static struct error *plan_steps(
	struct op *op, struct commit_plan *plan, struct append *append, void *context)
{
	struct transacting *t = context;
	size_t appends = 0;
	TRY(require_modseq(op, plan, t->transaction));
	for (size_t i = 0; i < t->transaction->count; i++) {
		struct mail_step *step = &t->transaction->steps[i];
		if (i)
			TRY(plan_next_step(plan));
		TRY(step->kind == MAIL_APPEND
				? plan_append_step(op, plan, append, appends++, &step->appended)
				: plan_step(op, plan, t, step));
	}
	return NULL;
}

static struct error *check_steps(struct op *op, const struct mail_transaction *transaction)
{
	uint64_t messages = 0;
	for (size_t i = 0; i < transaction->count; i++) {
		const struct mail_step *step = &transaction->steps[i];
		const struct mail_step *source = step->of_append;
		if (source && (source < transaction->steps || source >= step ||
				      (source->kind != MAIL_APPEND && source->kind != MAIL_COPY)))
			return op_fail(op, ERR_INVALID, "a step refers to no earlier append");
		if (step->kind != MAIL_REQUIRE)
			messages += step->kind == MAIL_APPEND || !step->uids
					    ? 1
					    : uid_set_size(step->uids);
	}
	if (transaction->count > TRANSACTION_STEPS_MAX || messages > CHUNK_OF_MESSAGES)
		return op_fail(op, ERR_LIMIT, "one commit takes at most %d steps on %d messages",
			TRANSACTION_STEPS_MAX, CHUNK_OF_MESSAGES);
	return NULL;
}

struct error *mailbox_transact(
	struct op *op, struct mail_store *store, struct mail_transaction *transaction)
{
	TRY(check_steps(op, transaction));
	struct transacting t = {.store = store, .transaction = transaction};
	struct append_request *requests =
		ARENA_ARRAY(&op->arena, struct append_request, transaction->count + 1);
	struct append_plan own = {.requests = requests,
		.plan = plan_steps,
		.context = &t,
		.rows_are_behind = &t.rows_are_behind};
	for (size_t i = 0; i < transaction->count; i++)
		if (transaction->steps[i].kind == MAIL_APPEND)
			requests[own.count++] = transaction->steps[i].append;
	for (size_t i = 0; i <= own.count; i++) {
		requests[i].account = transaction->account;
		requests[i].once_key = transaction->once_key;
		requests[i].guard = transaction->guard;
		requests[i].path = canonical_path(op, requests[i].path);
	}
	return append_with_plan(op, store, &own, &transaction->was_done_before);
}
