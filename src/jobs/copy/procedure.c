/* A copy scans the source twice: the first pass writes, and the second verifies. If the source
 * keeps a change log, its changes are applied meanwhile, so it can go on serving. A last stage, the
 * proof, reads the messages' content with the new settings, as a server would. A mark in the target
 * records the position after each page, so that a repeated command can continue. A switch retires
 * the source before it removes that mark, so the two stores can never both serve. */

#include "jobs/copy/procedure.h"

#include "base/clock.h"
#include "jobs/backup/record.h"
#include "jobs/backup/unused_store.h"
#include "mta/queue/restore.h"
#include "storage/blob/blob_fallback.h"
#include "storage/bucket/blob_owner.h"
#include "storage/blob/blob_sealed.h"
#include "storage/copies/clone_state.h"
#include "storage/copies/content_proof.h"
#include "storage/schema/account.h"

/* How long a copy retries during an outage. The time is shorter while a stopped server waits for
 * the result. */
#define PATIENCE_NS (300 * NS_PER_S)
#define PAUSE_PATIENCE_NS (20 * NS_PER_S)
#define FOLLOW_EVERY_NS (10 * NS_PER_S)
#define SLOW_CATCH_UP_NS (60 * NS_PER_S)
/* The first pass writes, and the second verifies. */
#define PASSES 2
#define OPEN_TRIES 5

struct run {
	struct copy *copy;
	bool shares_bucket;
	struct restore_mark mark;
	/* On the heap: the positions of the scan, of the changes, and of a count or the proof. */
	struct buf position, confirmed, cursor;
	bool is_caught_up;
	uint64_t done, total; /* partitions and objects of the present stage */
};

static struct error *ask(struct op *op, struct run *run, struct copy_message *inout_message)
{
	struct copy *copy = run->copy;
	if (copy->is_logged) {
		inout_message->id = run->mark.run_id;
		inout_message->round = run->mark.round;
	}
	return copy->source.engine ? copy_source_answer(op, &copy->source, inout_message)
				   : copy->host->ask_server(op, copy, inout_message);
}

static void set_position(struct buf *position, struct slice value)
{
	position->len = 0;
	buf_append(position, value);
}

/* A step that fails has advanced nothing, so it can be retried. */
typedef struct error *(*run_step)(struct op *op, struct run *run);

static struct error *patiently(struct op *op, struct run *run, run_step step)
{
	struct copy *copy = run->copy;
	const uint64_t end_ns =
		clock_monotonic_ns() +
		(copy->has_stopped && copy->is_logged ? PAUSE_PATIENCE_NS : PATIENCE_NS);
	for (unsigned failures = 0;; clock_sleep_ns(NS_PER_S)) {
		AUTO_OP(attempt, "copy");
		const struct error *err = step(&attempt, run);
		if (!err || !error_is_outage(err) || clock_monotonic_ns() > end_ns)
			return op_error_copy(op, err);
		if (++failures == 2)
			copy->host->report(copy, arena_printf(&attempt.arena, "trying again: %s",
							 error_chain(&attempt.arena, err)));
	}
}

/* ---- Beginning ---- */

/* Asks for the source's needs, and checks that the target's settings can read everything that the
 * source's settings can. */
static struct error *describe_source(struct op *op, struct run *run, struct copy_message *ret_reply)
{
	struct copy *copy = run->copy;
	unsigned places = 0;
	*ret_reply = (struct copy_message){.step = COPY_DESCRIBE};
	TRY(ask(op, run, ret_reply));
	copy->has_record = ret_reply->page.len != 0;
	if (!copy->has_record && copy->goal != COPY_IMPORT)
		return op_fail(op, ERR_INVALID,
			"this requires that every node of the old store has run with this release");

	for (struct slice rest = ret_reply->page, need;
		slice_split(&rest, '\n', &need) && need.len;) {
		const bool is_bucket = slice_starts_with(need, SLICE(NEED_BUCKET));
		run->shares_bucket |= is_bucket;
		places += store_need_is_content_store(need);
		if (places > 1)
			return op_fail(op, ERR_INVALID,
				"the content is moving; finish `holdfastctl store move-content` "
				"first");
		if (is_bucket && !slice_equal(need, copy->provided.items[0]))
			return op_fail(op, ERR_INVALID,
				"the content stays in " SLICE_FMT
				"; give the new settings the same content.store, s3.bucket and "
				"s3.prefix",
				SLICE_ARG(need));
		if (!store_need_is_content_store(need) && !store_needs_have(copy->provided, need))
			return op_wrap(op, copy->host->explain_need(op, need), "the new settings");
	}
	return NULL;
}

/* Checks that a shared bucket has this installation's marker. `rows` is the store with the
 * installation's ids: the source, or the target once it is filled. */
static struct error *require_old_bucket(struct op *op, struct run *run, struct engine *rows)
{
	bool has_marker;
	if (!run->shares_bucket)
		return NULL;

	struct blob_owner *owner = blob_owner_new(run->copy->target.content, rows);
	struct error *err = blob_owner_has_marker(op, owner, &has_marker);
	blob_owner_free(owner);
	return err || has_marker ? err
				 : op_fail(op, ERR_INVALID,
					   "the bucket in the new settings is not the old "
					   "server's; check s3.endpoint");
}

/* The copy erases the target, so the target may hold only what `init` creates: one user, and no
 * mail. */
static struct error *require_unused(
	struct op *op, struct copy *copy, struct discarded_notices *inout_notices)
{
	struct slice *accounts, after = SLICE_NONE;
	size_t count, total = 0;
	do {
		TRY(engine_partitions(
			copy->target.engine, op, &account_table, after, 2, &accounts, &count));
		total += count;
		after = count ? accounts[count - 1] : after;
	} while (count && total < 2);

	struct error *err =
		total > 1 ? NULL : unused_store_require(op, copy->mails, NULL, inout_notices);
	if (total > 1 || (err && err->kind == ERR_EXISTS))
		return op_fail(op, ERR_INVALID,
			"the target is in use; copy into a store that has no mail, and at most one "
			"user");
	return err;
}

/* Marks the target's bucket as the target's. A later copy of the same source may take the bucket
 * over, except from an import, because an imported store may serve beside its source. */
static struct error *claim_bucket(struct op *op, struct run *run)
{
	struct copy_message source = {.step = COPY_IDENTIFY};
	if (run->copy->goal == COPY_IMPORT)
		return blob_owner_claim(op, run->copy->owner, NULL);
	TRY(ask(op, run, &source));
	return blob_owner_claim_for_copy(op, run->copy->owner, source.id);
}

static struct error *begin_afresh(struct op *op, struct run *run, bool is_marked)
{
	struct copy *copy = run->copy;
	const bool copies_content = copy->has_record && !run->shares_bucket;
	struct discarded_notices notices = {0};
	if (copy->goal != COPY_IMPORT && copy->state.stage == STORE_RETIRED)
		return store_require_live(op, &copy->state);
	if (!is_marked)
		TRY(require_unused(op, copy, &notices));
	if (copies_content && copy->owner)
		TRY(patiently(op, run, claim_bucket));

	if (is_marked)
		copy->host->report(
			copy, "the target has a copy that cannot be continued, so it begins again");
	TRY(copy->host->empty_target(op, copy));
	if (notices.count && copies_content)
		TRY(blob_remove_many(copy->target.content, op, notices.ids, notices.count));
	TRY(store_needs_forget(op, copy->target.engine));
	TRY(store_need_set(op, copy->target.engine, copy->provided.items[0], true));

	run->mark = (struct restore_mark){.run_id = uuid_v7()};
	if (copy->is_logged)
		TRY(ask(op, run, &(struct copy_message){.step = COPY_BEGIN}));
	return restore_mark_set(op, copy->target.engine, &run->mark);
}

/* Did the earlier attempt write to the content store that the settings name now? */
static struct error *has_same_content_store(struct op *op, struct run *run, bool *ret_has)
{
	const struct copy *copy = run->copy;
	struct store_needs needs;
	TRY(store_needs_get(op, copy->target.engine, &needs));
	*ret_has = store_needs_have(needs, copy->provided.items[0]);
	return *ret_has && copy->owner && !run->shares_bucket
		       ? blob_owner_has_marker(op, copy->owner, ret_has)
		       : NULL;
}

/* Sets was_switched if an earlier run has completed the switch to this target. The target of a
 * rehearsal or of an earlier attempt has another id, or none. */
static struct error *find_finished_switch(struct op *op, struct copy *copy)
{
	struct store_state target;
	if (copy->goal != COPY_SWITCH || copy->state.stage != STORE_RETIRED)
		return NULL;
	TRY(store_state_get(op, copy->target.engine, &target));
	copy->was_switched = uuid_equal(target.id, copy->state.id);
	return NULL;
}

/* Continues an earlier copy if neither the source nor the target can have lost or missed a change
 * since, and otherwise begins a new one. */
static struct error *begin(struct op *op, struct run *run)
{
	struct copy *copy = run->copy;
	struct copy_message source;
	bool is_marked, is_same;
	TRY(describe_source(op, run, &source));
	if (copy->source.engine) {
		TRY(store_state_get(op, copy->source.engine, &copy->state));
		TRY(require_old_bucket(op, run, copy->source.engine));
	}
	TRY(restore_mark_get(op, copy->target.engine, &is_marked, &run->mark));
	TRY(has_same_content_store(op, run, &is_same));
	if (!is_marked && is_same)
		TRY(find_finished_switch(op, copy));
	if (copy->was_switched)
		return NULL;

	/* A retired source is matched by the id of the copy that retired it, so that no second
	 * target can be put into service from it. */
	const struct uuid id =
		copy->is_logged && copy->state.stage != STORE_RETIRED ? source.id : copy->state.id;
	if (copy->goal == COPY_IMPORT || copy->has_lost_commits || !is_same || uuid_is_nil(id) ||
		!uuid_equal(id, run->mark.run_id) || source.round < run->mark.round)
		return begin_afresh(op, run, is_marked);
	buf_append(&run->position, run->mark.position);
	return NULL;
}

/* ---- The proof ---- */

static struct error *read_from_source(
	struct op *op, struct run *run, struct blob_id id, struct slice *ret_bytes)
{
	struct copy_message message = {.step = COPY_CONTENT, .position = ID_SLICE(id)};
	struct backup_record record;
	TRY(ask(op, run, &message));
	struct backup_records records = backup_records_of(op, message.page);
	if (!backup_record_next(&records, &record))
		return op_fail(op, ERR_INTERNAL, "the old store's answer cannot be decoded");

	if (record.kind != RECORD_CONTENT)
		return op_fail(op, record.kind == RECORD_PROBLEM ? ERR_CORRUPT : ERR_NOT_FOUND,
			"the old store cannot serve it");
	*ret_bytes = record.content.bytes;
	return NULL;
}

/* The change log lists content after its rows, so the target may lack a blob although nothing is
 * wrong. */
static struct error *copy_from_source(struct op *op, void *context, struct blob_id id)
{
	struct run *run = context;
	struct copy *copy = run->copy;
	struct slice bytes = SLICE_NONE;
	bool was_written;
	if (blob_is_inline(id)) {
		/* Inline content is part of a row, which the copy has already verified. */
		TRY(blob_read(copy->stored, op, id, 0, UINT64_MAX, &bytes));
	} else {
		TRY(read_from_source(op, run, id, &bytes));
		struct error *err =
			blob_ensure_copy(copy->target.content, op, id, bytes, &was_written);
		if (err)
			return error_is_outage(err) ? err : error_reclassify(err, ERR_INVALID);
	}

	/* Content that the old settings cannot decrypt either is reported as damaged, because its
	 * key was lost before the copy. */
	struct error *err = blob_decrypt_value(copy->source_keys, op, id, bytes, &bytes);
	return err ? error_reclassify(err, ERR_CORRUPT) : NULL;
}

static void report_lost(void *context, const char *text)
{
	struct copy *copy = ((struct run *)context)->copy;
	copy->lost++;
	copy->host->report(copy, text);
}

static struct error *prove(struct op *op, struct run *run, const struct blob_id *ids, size_t count)
{
	const struct content_proof proof = {.engine = run->copy->target.engine,
		.store = mail_store_blobs(run->copy->mails),
		.is_alone = true,
		.copy_from_old = copy_from_source,
		.report_lost = report_lost,
		.context = run};
	return content_prove(op, &proof, ids, count);
}

static struct error *prove_changes(struct op *op, struct run *run, struct slice page)
{
	struct backup_records records = backup_records_of(op, page);
	struct blob_id *ids = NULL, id;
	size_t count = 0;
	for (struct backup_record record; backup_record_next(&records, &record);) {
		struct mutation row;
		if (record.kind != RECORD_ROW || !record.row.value.len)
			continue;
		TRY(backup_row_mutation(op, &record.row, &row));
		if (content_proof_covers(row.table) && uuid_from_slice(row.partition, &id.uuid) &&
			(!count || !uuid_equal(ids[count - 1].uuid, id.uuid)))
			*ARENA_PUSH(&op->arena, ids, count) = id;
	}
	TRY(records.err);
	return prove(op, run, ids, count);
}

/* ---- Steps ---- */

/* Applies the next page, and records that in the target. */
static struct error *copy_page(struct op *op, struct run *run, enum copy_step step)
{
	struct copy *copy = run->copy;
	const bool scans = step == COPY_SCAN;
	struct buf *position = scans ? &run->position : &run->confirmed;
	struct copy_message message = {.step = step, .position = buf_as_slice(position)};
	struct restore_mark mark = run->mark;
	const unsigned mode = (!scans || !mark.passes ? COPY_WRITES : 0) |
			      (!scans || mark.passes ? COPY_VERIFIES : 0) |
			      (copy->goal == COPY_IMPORT ? COPY_SKIPS_SCHEDULE : 0);
	TRY(ask(op, run, &message));
	TRY(copy_target_apply(op, &copy->target, message.page, mode,
		!scans        ? &copy->changed
		: mark.passes ? &copy->verified
			      : &copy->written));
	/* The full proof covers earlier changes, so only changes after the two passes are proved
	 * here. */
	if (!scans && mark.passes == PASSES)
		TRY(prove_changes(op, run, message.page));

	mark.round = message.round;
	mark.position = scans ? message.position : buf_as_slice(&run->position);
	mark.passes += scans && !message.position.len;
	TRY(restore_mark_set(op, copy->target.engine, &mark));

	run->mark.round = mark.round;
	run->mark.passes = mark.passes;
	run->is_caught_up = copy->source.engine ? !message.position.len : !message.is_full;
	run->done += scans ? message.partitions : 0;
	set_position(position, message.position);
	return NULL;
}

static struct error *scan_page(struct op *op, struct run *run)
{
	return copy_page(op, run, COPY_SCAN);
}

static struct error *follow_page(struct op *op, struct run *run)
{
	return copy_page(op, run, COPY_CHANGES);
}

static struct error *count_source_page(struct op *op, struct run *run)
{
	struct copy_message message = {.step = COPY_COUNT, .position = buf_as_slice(&run->cursor)};
	TRY(ask(op, run, &message));
	run->total += message.partitions;
	set_position(&run->cursor, message.position);
	return NULL;
}

static struct error *count_proof_page(struct op *op, struct run *run)
{
	struct slice position = buf_as_slice(&run->cursor);
	struct blob_id *ids;
	size_t count;
	TRY(content_proof_list_blobs(op, run->copy->target.engine, &position, &ids, &count));
	run->total += count;
	set_position(&run->cursor, position);
	return NULL;
}

static struct error *prove_page(struct op *op, struct run *run)
{
	struct slice position = buf_as_slice(&run->cursor);
	struct blob_id *ids;
	size_t count;
	TRY(content_proof_list_blobs(op, run->copy->target.engine, &position, &ids, &count));
	TRY(prove(op, run, ids, count));
	run->done += count;
	set_position(&run->cursor, position);
	return NULL;
}

static struct error *check_start(struct op *op, struct run *run)
{
	TRY(require_old_bucket(op, run, run->copy->target.engine));
	return run->copy->host->check_start(op, run->copy);
}

/* Keeps an imported store from sending the queue, writing the backup or removing a shared bucket's
 * content, because the source may serve again. A source without a record of its needs does not say
 * where its content is. */
static struct error *keep_import_quiet(struct op *op, struct run *run)
{
	struct copy *copy = run->copy;
	uint64_t queued;
	copy->may_share_bucket = run->shares_bucket || (!copy->has_record && copy->owner);
	TRY(queue_adopt_restored(op, copy->target.engine, &queued));
	return clone_state_mark_imported(op, copy->target.engine, copy->may_share_bucket);
}

/* ---- Stages ---- */

/* Applies changes until the copy has caught up. A running server may never be idle, so a page that
 * is not full then counts as the end. */
static struct error *follow(struct op *op, struct run *run, uint64_t limit_ns)
{
	const uint64_t begun_ns = clock_monotonic_ns();
	run->is_caught_up = !run->copy->is_logged;
	while (!run->is_caught_up && clock_monotonic_ns() - begun_ns < limit_ns)
		TRY(patiently(op, run, follow_page));
	return NULL;
}

static struct error *catch_up(struct op *op, struct run *run)
{
	TRY(follow(op, run, SLOW_CATCH_UP_NS));
	if (run->is_caught_up)
		return NULL;
	if (!run->copy->source.engine)
		run->copy->host->report(run->copy,
			"still catching up; if pending_changes in `holdfastctl store status` does "
			"not fall, the target is too slow for this load");
	return follow(op, run, UINT64_MAX);
}

static void show_progress(const struct run *run, uint64_t took_ns)
{
	AUTO_OP(op, "progress");
	const uint64_t total = MAX_OF(run->total, run->done);
	const uint64_t left_s = took_ns / MAX_OF(run->done, 1U) * (total - run->done) / NS_PER_S;
	run->copy->host->show_progress(
		run->copy, arena_printf(&op.arena, "%llu of %llu items, %llu:%02u:%02u left",
				   (unsigned long long)run->done, (unsigned long long)total,
				   (unsigned long long)(left_s / 3600),
				   (unsigned)(left_s / 60 % 60), (unsigned)(left_s % 60)));
}

/* Repeats `step` until it leaves `position` empty, and follows the changes meanwhile. */
static struct error *run_stage(struct op *op, struct run *run, const char *name, run_step count,
	run_step step, const struct buf *position)
{
	const struct copy_host *host = run->copy->host;
	host->announce(run->copy, name);
	run->done = run->total = 0;
	if (host->show_progress) {
		if (position != &run->cursor)
			set_position(&run->cursor, buf_as_slice(position));
		do
			TRY(patiently(op, run, count));
		while (run->cursor.len);
	}

	const uint64_t begun_ns = clock_monotonic_ns();
	uint64_t followed_ns = begun_ns;
	do {
		TRY(patiently(op, run, step));
		if (host->show_progress)
			show_progress(run, clock_monotonic_ns() - begun_ns);
		if (clock_monotonic_ns() - followed_ns > FOLLOW_EVERY_NS) {
			TRY(follow(op, run, FOLLOW_EVERY_NS));
			followed_ns = clock_monotonic_ns();
		}
	} while (position->len);
	return NULL;
}

/* The source is retired before the target opens, so that the two can never both serve. */
static struct error *switch_over(struct op *op, struct run *run)
{
	struct copy *copy = run->copy;
	if (!copy->source.engine) {
		TRY(copy->host->stop_server(op, copy));
		TRY(describe_source(op, run, &(struct copy_message){0}));
		TRY(catch_up(op, run));
	}
	TRY(store_state_get(op, copy->source.engine, &copy->state));
	if (!copy->is_logged && !uuid_equal(copy->state.id, run->mark.run_id))
		return op_fail(op, ERR_CONFLICT, "the old store was revived during the copy");

	copy->state = (struct store_state){STORE_RETIRED, run->mark.run_id};
	TRY(store_retire(op, copy->source.engine, &copy->freeze, &copy->state));
	copy->host->announce(copy, "Opening the new store.");
	for (int tries = 1;; tries++, clock_sleep_ns(NS_PER_S)) {
		struct error *err = store_set_origin(op, copy->target.engine, run->mark.run_id);
		/* The counter jump keeps the clone detection tokens that the target wrote before
		 * the copy from being taken for a clone's. */
		err = err ? err : clone_state_request_counter_jump(op, copy->target.engine);
		err = err ? err : restore_mark_set(op, copy->target.engine, NULL);
		if (!err || !error_is_outage(err) || tries == OPEN_TRIES)
			return err;
	}
}

static struct error *run_stages(struct op *op, struct run *run)
{
	struct copy *copy = run->copy;
	TRY(begin(op, run));
	if (copy->was_switched)
		return NULL;
	if (copy->goal == COPY_SWITCH && !copy->is_logged && copy->state.stage != STORE_RETIRED) {
		copy->host->announce(copy, "Stopping the nodes.");
		copy->has_stopped = true;
		TRY(store_freeze(op, copy->source.engine, run->mark.run_id, &copy->freeze));
	}

	while (run->mark.passes < PASSES)
		TRY(run_stage(op, run, run->mark.passes ? "Verifying." : "Copying.",
			count_source_page, scan_page, &run->position));
	TRY(patiently(op, run, check_start));
	/* Catch up before the proof, or it would report content that was removed since the last run
	 * as missing. */
	if (copy->is_logged)
		copy->host->announce(copy, "Catching up.");
	TRY(catch_up(op, run));
	TRY(run_stage(op, run, "Reading with the new settings.", count_proof_page, prove_page,
		&run->cursor));
	/* The second round applies and confirms the changes that were made during the first. */
	TRY(catch_up(op, run));
	TRY(catch_up(op, run));

	if (copy->goal != COPY_IMPORT)
		return copy->goal == COPY_SWITCH ? switch_over(op, run) : NULL;
	TRY(patiently(op, run, keep_import_quiet));
	return restore_mark_set(op, copy->target.engine, NULL);
}

struct error *copy_run(struct op *op, struct copy *copy)
{
	struct run run = {.copy = copy};
	struct error *err = run_stages(op, &run);
	buf_done(&run.position);
	buf_done(&run.confirmed);
	buf_done(&run.cursor);
	return err;
}
