#include "jobs/task/quota_warning_kind.h"

#include "events/consumer/quota_warning.h"
#include "mail/store/store.h"
#include "storage/schema/feature_level.h"
#include "users/directory/quota/quota_policy.h"

#define USERS_PER_STEP 50

const char *const task_quota_warning_counts[] = {"accounts", NULL};

struct error *task_quota_warning_step(struct op *op, struct task_run *run, bool *ret_more)
{
	struct list_part part = {.domain = run->task->input,
		.after = buf_as_slice(&run->cursor),
		.limit = USERS_PER_STEP};
	struct user_info *users;
	size_t count;
	/* Another node may have changed the quota a moment ago. */
	op_require_fresh_reads(op);
	TRY(quota_default_load(op, run->accounts, &(struct quota_limits){0}));
	TRY(user_list(op, run->accounts, &part, &users, &count));
	for (size_t i = 0; i < count && quota_warning_is_wanted(); i++)
		TRY(quota_warning_update(op, run->store, users[i].account));

	run->counts[0] += count;
	*ret_more = part.has_more;
	task_set_cursor(run, arena_dup(&op->arena, part.last));
	/* The result is ignored, because the runner checks for cancellation after the step. */
	if (run->pace)
		(void)run->pace(run->pace_context, count);
	return NULL;
}

struct error *task_quota_warning_submit(
	struct op *op, struct accounts *accounts, struct slice domain)
{
	struct list_part part = {.domain = domain, .limit = 1};
	struct user_info *users;
	size_t count;
	/* A node of 0.9.0 does not know the task. */
	if (!quota_warning_is_wanted() || !features_allow(FEATURE_LEVEL_9))
		return NULL;
	TRY(user_list(op, accounts, &part, &users, &count));
	if (!count && !part.has_more)
		return NULL;
	return task_submit(op, mail_store_engine(accounts_store(accounts)),
		&(struct task_request){.kind = SLICE("quota-warnings"), .input = domain},
		&(struct uuid){0});
}
