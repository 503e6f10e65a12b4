/* The store's background work: sweeps, open intents, pending collection candidates and the
 * ledger. */

#include "mail/snapshot/map.h"
#include "mail/store/internal.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/health.h"
#include "base/log.h"
#include "base/metric.h"
#include "mail/store/content/upload_ahead.h"
#include "storage/commit/sweep.h"
#include "mail/store/messages/recent.h"

METRIC_COUNTER(work_failures, "background_failures_total", "Steps of background work that failed");

/* This many consecutive failed rounds of one step raise a health finding. */
#define FAILURES_REPORTED 5

HEALTH_SIGNAL(resolve_health, HEALTH_UNCERTAIN, 1,
	"uncertain commits keep failing to be resolved; see `holdfastctl uncertain list` and check "
	"the row store");
HEALTH_SIGNAL(undo_health, HEALTH_STORAGE, FAILURES_REPORTED,
	"the content of failed deliveries keeps failing to be marked for removal; check the row "
	"store");

#define PENDING_CANDIDATES_MAX 100000
#define SWEEP_EVERY_NS (30 * NS_PER_S)
#define SWEEP_AGAIN_NS (2 * NS_PER_S) /* the delay after a failed sweep */
#define RECENT_EVERY_NS NS_PER_S
#define RETRY_FIRST_NS (100 * NS_PER_MS)
#define RETRY_MAX_NS (5 * NS_PER_S)

void report_step(struct op *op, const char *step, struct error *err)
{
	if (!err)
		return;
	metric_add(&work_failures, 1);
	/* Outages are expected and the step is retried, so only other errors are logged as
	 * warnings. */
	bool is_expected = err->kind == ERR_UNAVAILABLE || err->kind == ERR_TIMEOUT ||
			   err->kind == ERR_UNCERTAIN || err->kind == ERR_CANCELLED;
	if (is_expected)
		log_debug(op, "background-step-failed", FIELD_TEXT("step", step),
			FIELD_ERROR(op, err));
	else
		log_warn(op, "background-step-failed", FIELD_TEXT("step", step),
			FIELD_ERROR(op, err));
}

/* Returns when to retry a step after this many consecutive failures. */
static uint64_t retry_at_ns(unsigned failures)
{
	if (!failures)
		return 0;
	return clock_monotonic_ns() + backoff(RETRY_FIRST_NS, RETRY_MAX_NS, failures);
}

void schedule_gc_candidates(struct mail_store *store, struct slice detail)
{
	AUTO_LOCK(&store->lock);
	if (store->pending_candidate_count >= PENDING_CANDIDATES_MAX)
		return; /* orphan collection will find the content */
	*HEAP_PUSH(store->pending_candidates, store->pending_candidate_count) =
		slice_of(heap_cstr(detail), detail.len);
}

static bool pop_pending_candidates(struct mail_store *store, struct slice *ret_detail)
{
	AUTO_LOCK(&store->lock);
	if (!store->pending_candidate_count)
		return false;
	*ret_detail = store->pending_candidates[--store->pending_candidate_count];
	return true;
}

/* Requeues a failed item at the far end of the stack, so that it cannot block the others. */
static void requeue_candidates(struct mail_store *store, struct slice detail)
{
	schedule_gc_candidates(store, detail);
	AUTO_LOCK(&store->lock);
	if (!store->pending_candidate_count)
		return;
	struct slice last = store->pending_candidates[store->pending_candidate_count - 1];
	store->pending_candidates[store->pending_candidate_count - 1] =
		store->pending_candidates[0];
	store->pending_candidates[0] = last;
}

static void work_on_candidates(struct op *op, struct mail_store *store)
{
	struct slice detail = upload_ahead_expire(&op->arena, store, false);
	struct error *err = NULL;
	if (detail.len)
		schedule_gc_candidates(store, detail);
	while (!err && !store->is_stopping && pop_pending_candidates(store, &detail)) {
		struct arena_mark mark = arena_mark(&op->arena);
		err = gc_add_candidates(op, store->engine, detail);
		if (err)
			requeue_candidates(store, detail);
		report_step(op, "undo", err);
		err = op_release(op, mark, err);
		free((void *)(uintptr_t)detail.ptr);
	}
	health_record(&undo_health, op, err);
}

void mail_store_stop_work(struct mail_store *store)
{
	store->is_stopping = true;
	commit_stop_sweeping(store->commit);
	AUTO_OP(op, "store recent markers");
	op.deadline_ns = clock_monotonic_ns() + RECENT_EVERY_NS;
	report_step(&op, "recent", recent_markers_flush(&op, store));

	const struct slice unused = upload_ahead_expire(&op.arena, store, true);
	if (unused.len)
		report_step(&op, "undo", gc_add_candidates(&op, store->engine, unused));
}

/* All helpers share one health signal, so only a helper that has raised it may clear it. */
static void record_resolve_result(struct op *op, struct mail_helper *helper, struct error *err)
{
	report_step(op, "resolve", err);
	if (helper->resolve_failures + (err != NULL) >= FAILURES_REPORTED)
		health_record(&resolve_health, op, err);
	helper->resolve_failures = err ? helper->resolve_failures + 1 : 0;
	helper->next_resolve_ns = retry_at_ns(helper->resolve_failures);
}

bool mail_helper_work(struct op *op, struct mail_helper *helper)
{
	struct commit *commit = helper->store->commit;
	bool is_any;
	commit_apply_pending(op, commit, &is_any);
	if (!ledger_length(commit_ledger(commit))) {
		record_resolve_result(op, helper, NULL);
		return is_any;
	}
	if (clock_monotonic_ns() < helper->next_resolve_ns)
		return true;
	record_resolve_result(
		op, helper, commit_resolve_pending(op, commit, helper->part, helper->parts));
	return true;
}

struct mail_helper *mail_helper_new(struct mail_store *store, unsigned part, unsigned parts)
{
	struct mail_helper *helper = HEAP_NEW(struct mail_helper);
	*helper = (struct mail_helper){.store = store, .part = part, .parts = parts};
	store->has_helpers = true;
	return helper;
}

void mail_helper_free(struct mail_helper *helper)
{
	free(helper);
}

void mail_store_work(struct op *op, struct mail_store *store)
{
	uint64_t now = clock_monotonic_ns();
	if (!store->has_helpers)
		mail_helper_work(op, &store->own_helper);
	if (now >= store->next_sweep_ns || commit_sweep_is_urgent(store->commit)) {
		struct error *err = commit_sweep(op, store->commit);
		report_step(op, "sweep", err);
		store->next_sweep_ns = now + (err ? SWEEP_AGAIN_NS : SWEEP_EVERY_NS);
	}
	commit_finish_pending(op, store->commit);
	work_on_candidates(op, store);
	if (now >= store->next_recent_ns) {
		struct error *err = recent_markers_flush(op, store);
		report_step(op, "recent", err);
		store->next_recent_ns =
			clock_monotonic_ns() + (err ? RETRY_MAX_NS : RECENT_EVERY_NS);
	}
}
