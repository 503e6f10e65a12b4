#include "jobs/task/gc_purged_kind.h"

#include "base/clock.h"
#include "jobs/task/task_private.h"
#include "mail/gc/gc.h"
#include "node/clock_guard.h"
#include "storage/bucket/blob_s3.h"

/* The task must finish within this time of its submission, because other copies of the store may be
 * running again later. */
#define VALID_US (600 * US_PER_S)

enum { REMOVED };
const char *const task_gc_purged_counts[] = {"removed", NULL};

static struct {
	struct blob_store *bucket;
	struct checkpoints *checkpoints;
} stores;

struct round {
	struct task_run *run;
	bool is_interrupted;
};

void task_gc_purged_set_stores(struct blob_store *bucket, struct checkpoints *checkpoints)
{
	stores.bucket = bucket;
	stores.checkpoints = checkpoints;
}

static bool goes_on(void *context)
{
	struct round *round = context;
	const struct task_run *run = round->run;
	round->is_interrupted |= checkpoints_are_wanted(stores.checkpoints) ||
				 (run->pace && !run->pace(run->pace_context, 0));
	return !round->is_interrupted;
}

struct error *task_gc_purged_step(struct op *op, struct task_run *run, bool *ret_more)
{
	OP_MODE(op, is_only_copy, true);
	if (!clock_is_trusted())
		return op_fail(op, ERR_INVALID, "the clock has jumped; see holdfastctl health");
	if (clock_realtime_us() > run->task->created_us + VALID_US)
		return op_fail(op, ERR_INVALID,
			"it has not finished within ten minutes; make sure that every other copy "
			"is "
			"still stopped, and repeat the command");

	/* A round deletes rows before their content, so no round may begin while the bucket would
	 * refuse the removal. */
	struct error *err = blob_s3_check_removal(op, stores.bucket);
	TRY(blob_s3_removal_is_deferred(err) ? error_reclassify(err, ERR_INVALID) : err);
	if (!checkpoints_begin_removal(stores.checkpoints))
		return op_fail(op, ERR_UNAVAILABLE,
			"a checkpoint is held, or another collection is running");

	struct round round = {run};
	const struct gc_request request = {.shards = UINT64_MAX,
		.grace_us = mail_settings.grace_ms * 1000,
		.goes_on = goes_on,
		.context = &round,
		.is_for_purged = true};
	size_t removed;
	err = mail_store_collect_shards(op, run->store, &request, &removed);
	checkpoints_end_removal(stores.checkpoints);
	TRY(err);

	run->counts[REMOVED] += removed;
	*ret_more = round.is_interrupted;
	if (!*ret_more && !run->counts[REMOVED])
		task_add_finding(
			run, SLICE("nothing was removed, because no purged mail is due; see "
				   "holdfastctl vault purge and content.purge_after"));
	return NULL;
}
