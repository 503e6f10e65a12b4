/* A round of garbage collection, which removes content that nothing has referred to for the grace
 * period. It examines only candidates: messages that may have lost their last location, and content
 * that was never committed or was released. This file gathers those that are due into batches, and
 * takes them through the steps. README.md lists the invariants and explains the order. */

#include "mail/gc/batch.h"

#include "base/clock.h"
#include "base/metric.h"
#include "base/world.h"
#include "mail/gc/candidates.h"
#include "mail/gc/gc.h"
#include "mail/store/content/download.h"
#include "storage/commit/unreadable.h"
#include "storage/engine/reserve.h"
#include "storage/schema/content.h"

METRIC_COUNTER(candidates_left, "blob_candidates_left_total",
	"Garbage collection candidates deferred to the next round after an error");

#define DAY_US (86400 * US_PER_S)
/* After this many consecutive candidates have failed one step with an outage, the round ends. */
#define OUTAGES_MAX 16

struct round {
	struct batch batch;
	const struct gc_request *request;
	uint64_t before_us;
	/* The cut-off for accounts' content, which the vault may keep longer. */
	uint64_t mail_before_us;
	size_t left;
	/* Outages in a row, by step. */
	size_t deciding_outages[STEPS_MAX], removing_outages[STEPS_MAX];
	/* These accounts' other candidates are deferred without a read. */
	struct unreadable_accounts unread;
	struct op *errors;   /* the operation whose arena holds `first` */
	struct error *first; /* the error of the first deferred candidate */
};

/* Defers a candidate to the next round, so that an outage, an unreadable account or a damaged row
 * does not block the others. */
static void defer_candidate(struct round *round, struct candidate *c, const struct error *err)
{
	c->state = CANDIDATE_WAITS;
	metric_add(&candidates_left, 1);
	round->left++;
	if (c->account_is_unreadable)
		unreadable_add(&round->unread, c->account);
	if (err && !round->first)
		round->first = op_error_copy(round->errors, err);
}

static struct error *check_cancelled(struct op *op, const struct round *round)
{
	if (round->request->goes_on && !round->request->goes_on(round->request->context))
		return op_fail(op, ERR_CANCELLED, "the rest is deferred to the next round");
	return NULL;
}

/* Runs one step for one candidate. Returns an error only if the round must end. */
static struct error *run_step_for_one(struct op *op, struct round *round, const struct step *step,
	struct candidate *c, size_t *inout_outages)
{
	assert(step->one || step->many);
	struct error *err =
		step->one ? step->one(op, &round->batch, c) : step->many(op, &round->batch, &c, 1);
	if (!err)
		*inout_outages = 0;
	if (!err || err->kind == ERR_CANCELLED)
		return err;
	defer_candidate(round, c, err);
	*inout_outages += err->kind == ERR_UNAVAILABLE || err->kind == ERR_TIMEOUT ||
			  err->kind == ERR_UNCERTAIN;
	if (*inout_outages == OUTAGES_MAX)
		return op_wrap(op, err, "%d consecutive content objects", OUTAGES_MAX);
	return check_cancelled(op, round);
}

/* Runs one step for the batch. A request to stop does not interrupt a removal that has begun,
 * unless the removal fails. */
static struct error *run_step(struct op *op, struct round *round, const struct step *step,
	bool is_deciding, size_t *inout_outages)
{
	struct arena_mark mark = arena_mark(&op->arena);
	struct candidate *list[BATCH_MAX];
	size_t count = 0;
	for (size_t i = 0; i < round->batch.count; i++)
		if (round->batch.items[i].state & step->states)
			list[count++] = &round->batch.items[i];
	if (step->many && count > 1) {
		/* An error is ignored here. The step is then repeated for each candidate alone,
		 * which shows the one that caused it. */
		const bool is_done = !step->many(op, &round->batch, list, count);
		arena_release(&op->arena, mark);
		if (is_done) {
			*inout_outages = 0;
			return NULL;
		}
		TRY(check_cancelled(op, round));
	}
	for (size_t i = 0; i < count; i++) {
		if (is_deciding)
			TRY(check_cancelled(op, round));
		if (is_deciding && unreadable_has(&round->unread, list[i]->account))
			defer_candidate(round, list[i], NULL);
		else
			TRY(run_step_for_one(op, round, step, list[i], inout_outages));
		arena_release(&op->arena, mark);
	}
	return NULL;
}

static struct error *finish_batch(struct op *op, struct round *round)
{
	for (size_t i = 0; i < STEPS_MAX && deciding_steps[i].states; i++)
		TRY(run_step(op, round, &deciding_steps[i], true, &round->deciding_outages[i]));
	for (size_t i = 0; i < STEPS_MAX && removing_steps[i].states; i++)
		TRY(run_step(op, round, &removing_steps[i], false, &round->removing_outages[i]));
	round->batch.count = 0;
	return NULL;
}

/* Must this purge wait? Whatever purge_after_ms is, shared content stays for as long as its
 * delivery could still commit another recipient. */
static bool is_too_young(const struct engine *engine, const struct candidate *c)
{
	uint64_t age_ms = mail_settings.purge_after_ms;
	/* Another node may still be sending the message to a client. */
	if (engine->is_shared && age_ms && c->version + age_ms * 1000 > clock_realtime_us())
		return true;
	if (!ID_EQUAL(c->message, c->blob))
		age_ms = MAX_OF(age_ms, 2 * commit_settings.content_age_ms);
	return blob_put_us(c->blob) + age_ms * 1000 > clock_realtime_us();
}

static struct error *decode_candidate(
	struct op *op, const struct engine_row *stored, struct candidate *c)
{
	struct blob_candidate row;
	TRY(row_decode(op, &blob_candidate_row, stored->value, &row));
	c->blob.uuid = row.blob_id;
	c->account.uuid = row.account_id;
	c->arose_us = deletion_time(c->version, row.deleted_us);
	if (!uuid_from_slice(slice_from(stored->key, 1), &c->message.uuid))
		return op_fail(
			op, ERR_CORRUPT, "a candidate has a key of %zu bytes", stored->key.len);
	return NULL;
}

/* Step 1: adds the candidate to the batch if it is due. */
static void add_if_due(
	struct op *op, struct round *round, struct bucket_id id, const struct engine_row *stored)
{
	struct candidate c = {.shard = id.shard,
		.day = id.number,
		.version = stored->version,
		.arose_us = stored->version,
		.state = CANDIDATE_OPEN,
		.is_purged = id.number == CANDIDATE_DAY_PURGED};
	struct error *err = decode_candidate(op, stored, &c);
	if (!c.is_purged && c.arose_us > round->before_us)
		return;
	if (err) {
		defer_candidate(round, &c, err);
		return;
	}
	c.before_us = ID_IS_NIL(c.account) ? round->before_us : round->mail_before_us;
	if (c.is_purged ? is_too_young(round->batch.store->engine, &c) : c.arose_us > c.before_us)
		return;
	if (!download_is_running(c.message))
		round->batch.items[round->batch.count++] = c;
}

static struct error *reclaim_page(
	struct op *op, struct round *round, struct bucket_id id, struct bucket_cursor *cursor)
{
	struct bucket page;
	TRY(check_cancelled(op, round));
	TRY(bucket_read_page(
		op, round->batch.store->engine, &blob_candidate_table, id, cursor, &page));
	for (size_t i = 0; i < page.count; i++) {
		add_if_due(op, round, id, &page.pending[i]);
		if (round->batch.count == BATCH_LIMIT(BATCH_MAX))
			TRY(finish_batch(op, round));
	}
	return NULL;
}

/* Should this round read the bucket? The days between the vault's retention and the grace period
 * are skipped: they mostly hold mail in the vault, and are too many to read in every round. Other
 * content in them is collected once the retention has passed. */
static bool is_bucket_due(const struct round *round, struct bucket_id id)
{
	if (round->request->is_for_purged)
		return id.number == CANDIDATE_DAY_PURGED;
	return id.number == CANDIDATE_DAY_PURGED || id.number <= round->mail_before_us / DAY_US ||
	       (uint64_t)id.number + 1 >= round->before_us / DAY_US;
}

static struct error *reclaim_all(struct op *op, struct round *round)
{
	struct mail_store *store = round->batch.store;
	const uint64_t shards = round->request->shards;
	struct bucket_id *ids;
	size_t count;
	TRY(candidates_list(op, store, round->before_us, &ids, &count));
	struct arena_mark mark = arena_mark(&op->arena);
	for (size_t i = 0; i < count; i++) {
		struct bucket_cursor cursor = {0};
		const bool is_wanted = (shards >> ids[i].shard & 1) && is_bucket_due(round, ids[i]);
		while (is_wanted && !cursor.is_at_end)
			TRY(op_release(op, mark, reclaim_page(op, round, ids[i], &cursor)));
		/* A batch ends with its day, because a message may be a candidate on several days
		 * and must not be in one batch twice. */
		if (i + 1 == count || ids[i + 1].number != ids[i].number)
			TRY(finish_batch(op, round));
	}
	TRY(check_cancelled(op, round));
	return candidates_retire(op, store, shards, round->mail_before_us);
}

struct error *mail_store_collect_shards(struct op *op, struct mail_store *store,
	const struct gc_request *request, size_t *ret_removed)
{
	USE_DISK_RESERVE(op);
	AUTO_OP(errors, "collect");
	const uint64_t now_us = clock_realtime_us();
	const uint64_t mail_grace_us = MAX_OF(request->grace_us, mail_settings.vault_ms * 1000);
	struct round *round = ARENA_NEW(&op->arena, struct round);
	round->batch.store = store;
	round->request = request;
	round->before_us = now_us - MIN_OF(request->grace_us, now_us);
	round->mail_before_us = now_us - MIN_OF(mail_grace_us, now_us);
	round->errors = &errors;
	struct error *err = reclaim_all(op, round);
	*ret_removed = round->batch.removed;
	if (err && err->kind != ERR_CANCELLED)
		return err;
	return round->left
		       ? op_wrap(op, op_error_copy(op, round->first),
				 "%zu content objects are deferred to the next round", round->left)
		       : NULL;
}
