#include "mail/store/internal.h"
#include "mail/store/account/mover.h"

/* Helpers for the plan functions of several kinds of change. */

struct error *plan_live_mailbox(struct op *op, struct commit_plan *plan, struct mailbox_id mailbox,
	const struct account_mailbox **ret_row)
{
	const struct account_mailbox *row = plan_mailbox(plan, mailbox);
	TRY(plan_check_writable(op, plan));
	if (!row || row->deleted_modseq)
		return op_fail(op, ERR_NOT_FOUND, "no such mailbox");
	*ret_row = row;
	return NULL;
}

struct error *plan_take_quota(struct op *op, struct mail_store *store, struct commit_plan *plan,
	uint64_t bytes, uint64_t count)
{
	struct account_static *state = plan_state(plan);
	uint64_t limit_bytes = 0;
	uint64_t limit_count = 0;
	if (store->quota)
		TRY(store->quota(op, store->quota_context, plan_account(plan), state->address,
			&limit_bytes, &limit_count));
	if (limit_bytes && state->used_bytes + bytes > limit_bytes)
		return op_fail(op, ERR_LIMIT, "over quota: %llu of %llu bytes are used",
			(unsigned long long)state->used_bytes, (unsigned long long)limit_bytes);
	if (limit_count && state->used_count + count > limit_count)
		return op_fail(op, ERR_LIMIT, "over quota: %u of %llu messages are used",
			state->used_count, (unsigned long long)limit_count);
	state->used_bytes += bytes;
	state->used_count += (uint32_t)count;
	return NULL;
}

void count_message(struct account_mailbox *row, uint16_t flags, uint64_t size, int direction)
{
	row->messages += (uint32_t)direction;
	row->bytes += (uint64_t)direction * size;
	if (!(flags & FLAG_SEEN))
		row->unseen += (uint32_t)direction;
	if (flags & FLAG_DELETED) {
		row->deleted += (uint32_t)direction;
		row->deleted_bytes += (uint64_t)direction * size;
	}
}

static struct error *plan_step(struct op *op, struct commit_plan *plan, void *context)
{
	plan_log(plan, SLICE(""));
	return NULL;
}

struct error *step_modseq(
	struct op *op, struct mail_store *store, struct account_id account, uint64_t *ret_modseq)
{
	struct commit_change step = {.plan = plan_step};
	TRY(commit_run(op, store->commit, account, &step));
	*ret_modseq = step.modseq;
	return NULL;
}
