/* Runs each step of an append for a batch of messages before the next step. A step that fails for
 * one message cuts the batch off before that message. */

#include "mail/store/messages/append_several.h"

#include "base/world.h"
#include "node/ahead.h"
#include "mail/store/content/upload_ahead.h"
#include "mail/store/messages/append_guard.h"
#include "mail/store/messages/append_private.h"
#include "storage/commit/several.h"

struct member {
	struct append append;
	struct part part;
	struct suspect_guard guard;
	struct mutations staged;
	struct commit_change unbatched;       /* the change that mailbox_append() would commit */
	const struct commit_change *previous; /* NULL: the member is the first */
};

struct batch {
	struct mail_store *store;
	struct member *members;
	struct commit_change *changes; /* one for each member */
	size_t count;                  /* the members that have not been cut off */
	size_t prepared;               /* the members that may have stored content */
	struct error *err;             /* why the member at `count` was cut off */
};

static void cut_off(struct batch *batch, size_t index, struct error *err)
{
	if (!err)
		return;
	batch->count = index;
	batch->err = err;
}

/* Enters the crash guard of each message, and returns how many may form the batch. A message that
 * was present at a crash is left to be appended alone, so that another crash counts only for it. */
static size_t enter_guards(
	struct op *op, struct member *members, const struct append_request *requests, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		struct suspect_guard guard = append_guard_of(op, &requests[i], 1);
		if (suspect_crashes(guard.step, guard.id) || !suspect_await(&guard))
			return i;
		members[i].guard = guard;
	}
	return count;
}

static void prepare_all(struct op *op, struct batch *batch)
{
	const struct append_request *first = batch->members->append.request;
	struct slice contents[AHEAD_BATCH];
	for (size_t i = 0; i < batch->count; i++) {
		contents[i] = first[i].content;
		cut_off(batch, i, append_admit(op, &batch->members[i].append));
	}
	upload_ahead(op, batch->store, first->account, contents, batch->count,
		!ID_IS_NIL(first->origin));

	for (size_t i = 0; i < batch->count; i++)
		cut_off(batch, i, append_prepare(op, &batch->members[i].append));
	batch->prepared = batch->count;
}

/* Reads the idempotency rows and the thread keys of all members with one request. */
static struct error *read_all(struct op *op, struct batch *batch)
{
	size_t counts[AHEAD_BATCH], total = 0;
	for (size_t i = 0; i < batch->count; i++) {
		counts[i] = append_list_reads(op, &batch->members[i].append);
		total += counts[i];
	}

	struct engine_read *reads = ARENA_ARRAY(&op->arena, struct engine_read, total + 1);
	for (size_t i = 0, at = 0; i < batch->count; at += counts[i++]) {
		struct thread_lookup *lookup = &batch->members[i].append.threads;
		lookup->reads = memcpy(reads + at, lookup->reads, counts[i] * sizeof(*reads));
	}
	TRY(engine_get_many(batch->store->engine, op, reads, total, READ_NORMAL));
	for (size_t i = 0; i < batch->count; i++)
		TRY(append_take_reads(op, &batch->members[i].append));
	return NULL;
}

/* An engine that is not atomic needs the staged rows before the commit. */
static struct error *write_staged(struct op *op, struct batch *batch)
{
	struct mutations rows = {.arena = &op->arena};
	for (const struct member *member = batch->members; member < batch->members + batch->count;
		member++)
		for (size_t i = 0; i < member->staged.count; i++) {
			const struct mutation *row = &member->staged.items[i];
			mutations_put(&rows, row->table, row->partition, row->key, row->value,
				row->version);
		}

	struct error *err = engine_write(batch->store->engine, op, rows.items, rows.count, DURABLE);
	for (size_t i = 0; i < batch->count; i++) {
		batch->members[i].part.sent = op->sent;
		batch->members[i].part.is_put |= !err || !error_nothing_written(err);
	}
	/* No commit was sent, so the messages are certainly not appended. */
	return err && err->kind == ERR_UNCERTAIN ? error_reclassify(err, ERR_UNAVAILABLE) : err;
}

/* Fails a message if the one before it has failed. Otherwise it would overtake that one: a retry
 * could no longer give the earlier message its UID, and the caller would not know that the later
 * one was appended. */
static struct error *plan_in_order(struct op *op, struct commit_plan *plan, void *context)
{
	const struct member *member = context;
	if (member->previous && member->previous->err)
		return op_fail(op, ERR_UNAVAILABLE, "an earlier message of the batch has failed");
	return member->unbatched.plan(op, plan, member->unbatched.context);
}

static void commit_all(struct op *op, struct batch *batch)
{
	for (size_t i = 0; i < batch->count; i++) {
		struct member *member = &batch->members[i];
		member->unbatched = append_change(op, &member->append, &member->staged);
		member->previous = i ? &batch->changes[i - 1] : NULL;
		batch->changes[i] = member->unbatched;
		batch->changes[i].plan = plan_in_order;
		batch->changes[i].context = member;
	}

	struct error *first = commit_run_several(op, batch->store->commit,
		batch->members->append.request->account, batch->changes, batch->count);
	for (size_t i = 0; first && i < batch->count; i++) {
		const struct commit_change *change = &batch->changes[i];
		/* A change that the queue has refused has neither an error nor a result. */
		if (change->err)
			cut_off(batch, i, change->err);
		else if (!change->modseq && !batch->members[i].append.result->was_done_before)
			cut_off(batch, i, first);
	}
}

static void abandon_unused(struct op *op, const struct batch *batch)
{
	struct buf detail = buf_in(&op->arena);
	for (size_t i = 0; i < batch->prepared; i++) {
		const struct commit_change *change = &batch->changes[i];
		if (change->err ? error_nothing_written(change->err) : !change->modseq)
			buf_append(
				&detail, append_list_stored_content(op, &batch->members[i].append));
	}
	append_abandon(op, batch->store, buf_as_slice(&detail));
}

static void run_batch(struct op *op, struct batch *batch)
{
	prepare_all(op, batch);
	cut_off(batch, 0, read_all(op, batch));
	for (size_t i = 0; i < batch->count; i++)
		cut_off(batch, i,
			append_store(op, &batch->members[i].append, &batch->members[i].staged));
	if (!engine_is_atomic(batch->store->engine))
		cut_off(batch, 0, write_staged(op, batch));
	if (batch->count)
		commit_all(op, batch);
	abandon_unused(op, batch);

	for (size_t i = 0; i < batch->count + (batch->err != NULL); i++)
		append_finish(op, &batch->members[i].append, i < batch->count ? NULL : batch->err);
}

/* Appends one batch from the start of `requests`, and adds the number of appended messages to
 * *inout_done. */
static struct error *append_some(struct op *op, struct mail_store *store,
	const struct append_request *requests, size_t count, struct append_result *results,
	size_t *inout_done)
{
	struct member *members = ARENA_ARRAY(&op->arena, struct member, count);
	/* The crash guard of the message that the caller read last must end here, or a crash on
	 * another message would be counted against it. */
	suspect_end_reading(NULL);
	count = count > 1 ? enter_guards(op, members, requests, count) : 0;
	if (!count) {
		TRY(mailbox_append(op, store, requests, results));
		++*inout_done;
		return NULL;
	}

	for (size_t i = 0; i < count; i++) {
		results[i] = (struct append_result){0};
		members[i].append = (struct append){.store = store,
			.request = &requests[i],
			.result = &results[i],
			.parts = &members[i].part,
			.part_count = 1,
			.leaves_rows = true};
		members[i].staged = (struct mutations){.arena = &op->arena};
	}
	struct batch batch = {
		store, members, ARENA_ARRAY(&op->arena, struct commit_change, count), count};
	run_batch(op, &batch);
	for (size_t i = 0; i < count; i++)
		append_guard_leave(&members[i].guard);
	*inout_done += batch.count;
	return batch.err;
}

struct error *mailbox_append_several(struct op *op, struct mail_store *store,
	const struct append_request *requests, size_t count, struct append_result *ret_results,
	size_t *ret_done)
{
	const struct arena_mark mark = arena_mark(&op->arena);
	for (*ret_done = 0; *ret_done < count;) {
		const size_t at = *ret_done, some = MIN_OF(count - at, BATCH_LIMIT(AHEAD_BATCH));
		TRY(op_release(op, mark,
			append_some(op, store, requests + at, some, ret_results + at, ret_done)));
	}
	return NULL;
}
