/* Appends messages in four steps: parse them, store their content, commit, and record the outcome.
 * The content is stored first, so that a commit never refers to content that is missing. If the
 * commit certainly fails, or the append is a duplicate, that content is filed for garbage
 * collection. append_private.h says which file has each step. */

#include "mail/store/messages/append_private.h"

#include "base/clock.h"
#include "base/metric.h"
#include "base/world.h"
#include "node/clock_guard.h"
#include "node/steps.h"
#include "mail/store/account/known_damage.h"
#include "mail/store/content/equal_bodies.h"
#include "mail/store/folders/kept.h"
#include "mail/store/messages/append_guard.h"
#include "mail/store/steps.h"
#include "storage/blob/blob_by_size.h"

METRIC_COUNTER(appended, "messages_appended_total", "Messages added to a mailbox");

struct storing {
	struct append *append;
	struct mutations *staged;
	struct error *err;
};

static void store_overlapped(struct op *op, void *context)
{
	struct storing *storing = context;
	storing->err = append_store(op, storing->append, storing->staged);
}

/* Stores the content while the idempotency row is being read. Duplicates are rare, so the work is
 * rarely wasted. */
static struct error *read_key_and_store(
	struct op *op, struct append *append, struct mutations *staged)
{
	struct storing storing = {.append = append, .staged = staged};
	struct overlapped_work overlapped = {.run = store_overlapped,
		.context = &storing,
		.asks_soon = !engine_is_atomic(append->store->engine)};
	op_set_overlapped(op, &overlapped);
	struct error *err = engine_get_many(append->store->engine, op, append->threads.reads,
		append_list_reads(op, append), READ_NORMAL);
	if (!err)
		err = append_take_reads(op, append);
	if (!err)
		op_run_overlapped(op);
	op->overlapped = NULL;
	return err ? err : storing.err;
}

/* Refuses a large message that exceeds the quota before it is stored, so that a sender that keeps
 * retrying does not write it each time. The commit makes the binding check. A duplicate of a
 * delivered message is let through, because it succeeds however full the account is. */
static struct error *refuse_early(struct op *op, struct append *append)
{
	const struct append_request *request = append->request;
	uint64_t size = 0;
	bool has_room;
	for (size_t i = 0; i < append->part_count; i++)
		size += request[i].content.len;
	/* A replacement frees quota, so only the commit can check it. */
	if (size < BLOB_LARGE || append->own || (append->batch && append->batch->replaced_uid))
		return NULL;
	TRY(mailbox_has_room(op, append->store, request->account, size, &has_room));
	if (!has_room && request->once_key.len)
		TRY(append_find_latest(op, append));
	return has_room || append->has_once
		       ? NULL
		       : op_fail(op, ERR_LIMIT, "over quota: the message does not fit");
}

static struct error *commit_append(struct op *op, struct append *append)
{
	const struct append_request *request = append->request;
	struct mutations staged = {.arena = &op->arena};
	struct commit_change change = append_change(op, append, &staged);
	bool is_unused = true;
	struct error *err = read_key_and_store(op, append, &staged);
	if (!err) {
		err = append->own
			      ? commit_with_repair(op, append->store, request->account, &change,
					append->own->rows_are_behind)
			      : commit_run(op, append->store->commit, request->account, &change);
		is_unused = err ? error_nothing_written(err) : append->result->was_done_before;
	}
	if (is_unused)
		append_abandon(op, append->store, append_list_stored_content(op, append));
	struct copy_pieces *pieces = append->batch ? append->batch->pieces : NULL;
	if (!err && pieces)
		pieces_committed(append->store, pieces, change.operation.uuid);
	return err;
}

static struct error *begin_part(struct op *op, const struct mail_store *store,
	const struct append_request *request, struct part *ret_part)
{
	struct part part = {.request = request,
		.summary = request->summary,
		.message = {.flags = request->flags & FLAGS_ALL,
			/* The message and its blob have the same id, unless the content is
			 * shared. */
			.blob_id = request->shared
					   ? request->shared->blob
					   : blob_new_id(store->blobs, request->content.len),
			.internal_date_us = request->internal_date_us ? request->internal_date_us
								      : clock_realtime_us(),
			.save_date_us = clock_guarded_us(),
			.size = request->content.len}};
	part.message.id.uuid =
		request->shared ? blob_new_inline_id().uuid : part.message.blob_id.uuid;
	if (!part.summary) {
		struct message_summary *summary = ARENA_NEW(&op->arena, struct message_summary);
		TRY(mime_summarise(op, request->content, summary));
		part.summary = summary;
	}
	part.message.header_length = part.summary->header_length;
	*ret_part = part;
	return NULL;
}

static void count_appended(struct op *op, const struct append *append)
{
	uint64_t saved_bytes = 0;
	for (size_t i = 0; i < append->part_count; i++) {
		const struct body *body = append->parts[i].body;
		saved_bytes += body && body->is_joined ? body->bytes.len : 0;
	}

	metric_add(&appended, append->part_count);
	if (saved_bytes)
		body_saving_add(op, append->store, saved_bytes);
}

static struct error *begin_threads(struct op *op, struct append *append)
{
	struct thread_candidate *candidates =
		ARENA_ARRAY(&op->arena, struct thread_candidate, append->part_count + 1);
	for (size_t i = 0; i < append->part_count; i++)
		thread_candidate_init(&op->arena, append->parts[i].message.id,
			append->parts[i].summary, &candidates[i]);
	return thread_lookup_begin(op, append->store->commit, append->request->account, candidates,
		append->part_count, &append->threads);
}

static struct error *refuse_copy(struct op *op, const struct head *head, void *context)
{
	return head->is_copy ? op_fail(op, ERR_UNAVAILABLE, "the account's home does not answer")
			     : NULL;
}

struct error *append_admit(struct op *op, const struct append *append)
{
	const struct append_request *request = append->request;
	/* Mail that is being restored or recovered is not new, and is accepted because it may
	 * repair the damage. */
	const bool is_new =
		append->part_count && !request->ignores_quota && ID_IS_NIL(request->origin);
	return is_new ? known_damage_admit(op, request->account) : NULL;
}

struct error *append_prepare(struct op *op, struct append *append)
{
	const struct append_request *request = append->request;
	append->begun_ns = clock_boottime_ns();
	for (size_t i = 0; i < append->part_count; i++)
		TRY(begin_part(op, append->store, &request[i], &append->parts[i]));
	/* Refuse an account that is only a read-only copy here, before storing any content. */
	if (append->store->engine->has_remote_datacenters)
		TRY(commit_read_cached(
			op, append->store->commit, request->account, refuse_copy, NULL));
	TRY(append_begin_key_lookup(op, append));
	TRY(refuse_early(op, append));

	struct error *err = append_reuse_content(op, append);
	if (!err)
		err = begin_threads(op, append);
	if (err)
		append_abandon(op, append->store, append_list_stored_content(op, append));
	return err;
}

static struct error *append_messages(struct op *op, struct append *append)
{
	TRY(append_admit(op, append));
	__attribute__((cleanup(append_guard_leave))) struct suspect_guard guard = {0};
	TRY(append_guard_enter(op, append->request, append->part_count, &guard));
	TRY(append_prepare(op, append));
	return commit_append(op, append);
}

void append_finish(struct op *op, const struct append *append, const struct error *err)
{
	if (!err && !append->result->was_done_before)
		count_appended(op, append);
	for (size_t i = 0; i < append->part_count; i++) {
		const struct part *part = &append->parts[i];
		const struct append_result *result = &append->result[i];
		struct step_event trace_append = {.op = op->id,
			.account = append->request->account.uuid,
			.step = "append",
			.outcome = err                       ? error_kind_name(err->kind)
				   : result->was_done_before ? "done before"
							     : "done",
			.name_hash = part->summary ? part->summary->message_id_hash : 0,
			.sent = part->sent};
		if (!err) {
			trace_append.uid = result->uid;
			trace_append.modseq = result->modseq;
		}
		steps_record(&trace_append);
	}
}

struct error *mailbox_append(struct op *op, struct mail_store *store,
	const struct append_request *request, struct append_result *ret_result)
{
	struct part part = {0};
	struct append append = {.store = store,
		.request = request,
		.result = ret_result,
		.parts = &part,
		.part_count = 1};
	struct error *err = append_messages(op, &append);
	append_finish(op, &append, err);
	return err;
}

struct error *mailbox_append_batch(struct op *op, struct mail_store *store,
	struct append_batch *batch, struct append_result *ret_results)
{
	struct append append = {.store = store,
		.request = batch->requests,
		.result = ret_results,
		.parts = ARENA_ARRAY(&op->arena, struct part, batch->count),
		.part_count = batch->count,
		.batch = batch};
	if (batch->count == 0 || batch->count > APPEND_BATCH_MAX)
		return op_fail(op, ERR_LIMIT, "at most %d messages are appended at once",
			APPEND_BATCH_MAX);
	for (size_t i = 0; batch->count > 1 && i < batch->count; i++)
		if (batch->requests[i].once_key.len)
			return op_fail(op, ERR_INTERNAL, "a commit has only one idempotency key");
	batch->replaced_is_gone = false;
	struct error *err = append_messages(op, &append);
	append_finish(op, &append, err);
	return err;
}

struct error *append_with_plan(struct op *op, struct mail_store *store,
	const struct append_plan *own, bool *ret_was_done_before)
{
	struct append append = {.store = store,
		.request = own->requests,
		.result = ARENA_ARRAY(&op->arena, struct append_result, own->count + 1),
		.parts = ARENA_ARRAY(&op->arena, struct part, own->count + 1),
		.part_count = own->count,
		.own = own};
	struct error *err = append_messages(op, &append);
	append_finish(op, &append, err);
	*ret_was_done_before = !err && append.result->was_done_before;
	return err;
}
