/* Stores the content of an append, with its summary and index rows, before the commit. A message
 * may reuse an equal body, or content that was uploaded ahead. Each part records whether anything
 * of it may be stored, so that a failed append can file exactly that for garbage collection. */

#include "mail/store/messages/append_private.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/metric.h"
#include "base/parallel.h"
#include "storage/schema/content.h"
#include "storage/blob/blob_by_size.h"
#include "mail/store/content/equal_bodies.h"
#include "mail/store/content/upload_ahead.h"

METRIC_COUNTER(left_behind, "content_left_behind_total",
	"Uncommitted content objects that could not be marked for garbage collection");

/* Makes the message store only its header, and refer to the shared body, which is already
 * stored. */
static void use_body(struct op *op, struct part *part)
{
	struct append_request *request = ARENA_NEW(&op->arena, struct append_request);
	*request = *part->request;
	request->own_length = request->content.len - part->body->bytes.len;
	request->shared = ARENA_NEW(&op->arena, struct shared_content);
	*request->shared = (struct shared_content){.blob = part->body->blob, .is_stored = true};

	part->request = request;
	part->message.id.uuid = blob_new_inline_id().uuid;
	part->message.blob_id = part->body->blob;
	part->is_put = part->body->is_put;
}

/* Stores each deduplicated body, or reuses an equal one. That changes the ids of their messages. */
static struct error *share_bodies(struct op *op, struct append *append)
{
	const struct part *end = append->parts + append->part_count;
	struct body **bodies = ARENA_ARRAY(&op->arena, struct body *, append->part_count + 1);
	size_t count = 0;
	for (struct part *part = append->parts; part < end; part++) {
		part->body = body_of_request(
			op, append->store, part->request, part->message.header_length);
		if (part->body)
			bodies[count++] = part->body;
	}

	struct error *err = bodies_store(op, append->store, bodies, count);
	for (struct part *part = append->parts; part < end; part++) {
		if (part->body && ID_IS_NIL(part->body->blob))
			part->body = NULL;
		if (!part->body)
			continue;
		if (!err && part->request->shared)
			part->request->shared->body = part->body->blob;
		use_body(op, part);
	}

	/* No commit was sent, so the mail is certainly not delivered. */
	return err && err->kind == ERR_UNCERTAIN ? error_reclassify(err, ERR_UNAVAILABLE) : err;
}

/* Takes over content that was uploaded ahead, which changes the ids of its messages. */
static void take_uploads(struct append *append)
{
	for (size_t i = 0; i < append->part_count; i++) {
		struct part *part = &append->parts[i];
		uint64_t begun_ns;
		if (part->request->shared ||
			!upload_ahead_take(append->store, append->request->account,
				part->request->content, &part->message.blob_id, &begun_ns))
			continue;
		part->message.id.uuid = part->message.blob_id.uuid;
		part->is_uploaded = part->is_put = true;
		append->begun_ns = MIN_OF(append->begun_ns, begun_ns);
	}
}

struct error *append_reuse_content(struct op *op, struct append *append)
{
	TRY(share_bodies(op, append));
	take_uploads(append);
	return NULL;
}

/* Adds the summary and the Message-ID index row to `staged`. They put the message in no mailbox;
 * only the commit does. */
static struct error *stage_rows(struct op *op, struct mail_store *store, const struct part *part,
	struct slice sha256, struct mutations *staged)
{
	const struct append_request *request = part->request;
	struct arena *arena = &op->arena;
	uint64_t now_us = clock_realtime_us();
	struct message_summary_columns columns = {.account_id = request->account.uuid,
		.size = request->content.len,
		.sha256 = sha256,
		.smtp_envelope = request->smtp_envelope,
		.origin_id = request->origin.uuid};
	TRY(summary_to_columns(
		op, store, &part->message, part->summary, request->content, &columns));
	mutations_put(staged, &message_table, key_id(arena, part->message.id.uuid),
		key_kind_row(arena, MESSAGE_SUMMARY),
		row_encode_in(arena, &message_summary_row, &columns), now_us);
	put_message_name(
		staged, request->account, part->message.id, columns.name_hash, op->id, now_us);
	return NULL;
}

static struct slice digest_of(struct op *op, struct slice bytes)
{
	uint8_t *digest = arena_alloc(&op->arena, SHA256_SIZE);
	sha256_of(bytes, digest);
	return slice_of(digest, SHA256_SIZE);
}

/* Stores the message's own part under its own id, and a reference to the shared blob.
 *
 * No commit is sent more than an hour after its blob was stored or reused. Garbage collection waits
 * for longer, so it cannot have removed the blob: see invariant 3 in mail/gc/README.md. */
static struct error *stage_own_part(struct op *op, const struct append *append,
	const struct part *part, struct mutations *staged)
{
	const struct append_request *request = part->request;
	struct slice own = slice_range(request->content, 0, request->own_length);
	put_blob_references(staged, request->account, part->message.id, part->message.blob_id,
		clock_realtime_us());
	return blob_put(append->store->blobs, op, (struct blob_id){part->message.id.uuid}, own,
		digest_of(op, own), staged);
}

void shared_content_renew(struct shared_content *shared)
{
	uint64_t now_ns = clock_boottime_ns();
	uint64_t lasts_ns = commit_settings.content_age_ms * NS_PER_MS / 2;
	if (uuid_is_nil(shared->blob.uuid) || now_ns - shared->made_ns > lasts_ns)
		*shared = (struct shared_content){.blob.uuid = uuid_v7(), .made_ns = now_ns};
}

static bool is_stored(const struct append_request *request)
{
	return request->shared && request->shared->is_stored;
}

/* If `staged` is NULL, the content is durable on return. Shared content is always stored that way,
 * because other messages will refer to it. */
static struct error *put_content(struct op *op, const struct append *append, struct part *part,
	struct slice sha256, struct mutations *staged)
{
	const struct append_request *request = part->request;
	struct shared_content *shared = request->shared;
	struct slice content = request->content;
	if (is_stored(request) || part->is_uploaded)
		return NULL;
	if (shared) {
		staged = NULL;
		content = slice_from(content, request->own_length);
		sha256 = digest_of(op, content);
	}
	size_t before = staged ? staged->count : 0;
	struct error *err =
		blob_put(append->store->blobs, op, part->message.blob_id, content, sha256, staged);
	part->is_put |= err ? !error_nothing_written(err) : !staged || staged->count == before;
	if (shared && !err)
		shared->is_stored = true;
	return err;
}

static struct error *write_rows(
	struct op *op, const struct append *append, struct part *part, const struct mutations *rows)
{
	struct error *err =
		engine_write(append->store->engine, op, rows->items, rows->count, DURABLE);
	part->sent = op->sent;
	return err;
}

/* A content upload that overlaps the write of the rows. */
struct put {
	const struct append *append;
	struct part *part;
	struct slice sha256;
	struct error *err;
};

static void put_overlapped(struct op *op, void *context)
{
	struct put *put = context;
	put->err = put_content(op, put->append, put->part, put->sha256, NULL);
}

static struct error *put_while_writing_rows(struct op *op, struct append *append, struct part *part,
	struct slice sha256, const struct mutations *rows)
{
	struct put put = {.append = append, .part = part, .sha256 = sha256};
	struct overlapped_work overlapped = {.run = put_overlapped, .context = &put};
	op_set_overlapped(op, &overlapped);
	struct error *err = write_rows(op, append, part, rows);
	part->is_put |= !err || !error_nothing_written(err);
	if (!err)
		op_run_overlapped(op);
	op->overlapped = NULL; /* if the rows failed, do not start the upload */
	return put.err ? put.err : err;
}

static bool only_stages_rows(const struct append *append)
{
	return append->leaves_rows || engine_is_atomic(append->store->engine);
}

/* Stores the content and the rows that refer to it. An atomic engine leaves the rows in `staged`,
 * to be written with the commit. */
static struct error *store_content(
	struct op *op, struct append *append, struct part *part, struct mutations *staged)
{
	const struct mail_store *store = append->store;
	const struct append_request *request = part->request;
	struct slice sha256 = digest_of(op, request->content);
	struct error *err;
	bool waits_elsewhere =
		!is_stored(request) && blob_is_outside_engine(store->blobs, part->message.blob_id);
	TRY(stage_rows(op, append->store, part, sha256, staged));
	if (request->shared)
		TRY(stage_own_part(op, append, part, staged));
	if (!only_stages_rows(append) && waits_elsewhere) {
		err = put_while_writing_rows(op, append, part, sha256, staged);
	} else {
		err = put_content(op, append, part, sha256, staged);
		if (!err && !only_stages_rows(append)) {
			err = write_rows(op, append, part, staged);
			part->is_put |= !err || !error_nothing_written(err);
		}
	}
	/* The content may be stored, but no commit was sent, so the mail is certainly not
	 * delivered. */
	if (err && err->kind == ERR_UNCERTAIN)
		error_reclassify(err, ERR_UNAVAILABLE);
	return err;
}

/* Stores what needs no commit. On an atomic engine that is only content that is kept outside the
 * engine. On other engines it is all content, and the rows too. */
static struct error *store_early(struct op *op, void *context, size_t index)
{
	struct append *append = context;
	struct part *part = &append->parts[index];
	struct mutations rows = {.arena = &op->arena};
	if (!engine_is_atomic(append->store->engine))
		return store_content(op, append, part, &rows);
	if (!blob_is_outside_engine(append->store->blobs, part->message.blob_id))
		return NULL;
	struct error *err =
		put_content(op, append, part, digest_of(op, part->request->content), NULL);
	part->is_uploaded = !err;
	return err && err->kind == ERR_UNCERTAIN ? error_reclassify(err, ERR_UNAVAILABLE) : err;
}

/* Parts that share content are not stored in parallel, because the others depend on the part that
 * stores it. */
static bool should_store_in_parallel(const struct append *append)
{
	size_t waiting = 0;
	for (const struct part *part = append->parts; part < append->parts + append->part_count;
		part++) {
		if (part->request->shared && !part->body)
			return false;
		waiting += !engine_is_atomic(append->store->engine) ||
			   (!part->body && blob_is_outside_engine(
						   append->store->blobs, part->message.blob_id));
	}
	return waiting > 1;
}

struct error *append_store(struct op *op, struct append *append, struct mutations *staged)
{
	bool is_parallel = should_store_in_parallel(append);
	if (is_parallel)
		TRY(parallel_each(op, append->part_count, store_early, append));
	for (size_t i = 0; i < append->part_count; i++) {
		if (only_stages_rows(append))
			TRY(store_content(op, append, &append->parts[i], staged));
		else if (!is_parallel)
			TRY(store_early(op, append, i));
	}
	return NULL;
}

/* The `detail` for gc_add_candidates(): a message id, a blob id and an account id for each message.
 * With `only_put`, it lists only messages of which something may be stored. */
#define UNDO_DETAIL_SIZE (3 * sizeof(struct uuid)) /* per message */

static struct slice undo_detail(struct op *op, const struct append *append, bool only_put)
{
	struct buf detail = buf_in(&op->arena);
	for (size_t i = 0; i < append->part_count; i++) {
		const struct part *part = &append->parts[i];
		if (only_put && !part->is_put)
			continue;
		buf_append(&detail, ID_SLICE(part->message.id));
		buf_append(&detail, ID_SLICE(part->message.blob_id));
		buf_append(&detail, ID_SLICE(append->request->account));
	}
	return buf_as_slice(&detail);
}

struct slice append_list_content(struct op *op, const struct append *append)
{
	return undo_detail(op, append, false);
}

struct slice append_list_stored_content(struct op *op, const struct append *append)
{
	return undo_detail(op, append, true);
}

/* Files content as collection candidates, dated now. The collector checks again that it is
 * unreferenced before it removes anything. */
struct error *gc_add_candidates(struct op *op, struct engine *engine, struct slice detail)
{
	struct reader reader = reader_of(detail);
	struct arena *arena = &op->arena;
	uint64_t now_us = clock_realtime_us();
	struct mutations rows = {.arena = arena};
	do {
		struct message_id message;
		struct blob_candidate candidate = {0};
		bool ids = uuid_from_slice(
				   reader_bytes(&reader, sizeof(struct uuid)), &message.uuid) &&
			   uuid_from_slice(reader_bytes(&reader, sizeof(struct uuid)),
				   &candidate.blob_id) &&
			   uuid_from_slice(reader_bytes(&reader, sizeof(struct uuid)),
				   &candidate.account_id);
		if (!ids)
			return op_fail(
				op, ERR_CORRUPT, "the ledger entry does not describe what to undo");
		mutations_put(&rows, &blob_candidate_table, key_candidates(arena, message, now_us),
			key_id_row(arena, 0, message.uuid),
			row_encode_in(arena, &blob_candidate_row, &candidate), now_us);
	} while (reader.rest.len);
	return engine_write(engine, op, rows.items, rows.count, DURABLE);
}

/* A short timeout, because the client is waiting, usually after another request has timed out. */
#define ABANDON_NS (500 * NS_PER_MS)

void append_abandon(struct op *op, struct mail_store *store, struct slice detail)
{
	if (!detail.len)
		return;

	uint64_t deadline_ns = op->deadline_ns;
	op->deadline_ns = clock_monotonic_ns() + ABANDON_NS;
	struct error *err = gc_add_candidates(op, store->engine, detail);
	op->deadline_ns = deadline_ns;
	if (!err)
		return;
	/* Retry in the background. If the node crashes first, orphan collection finds the
	 * content. */
	metric_add(&left_behind, (int64_t)(detail.len / UNDO_DETAIL_SIZE));
	log_debug(op, "content-left-behind", FIELD_ERROR(op, err));
	schedule_gc_candidates(store, detail);
}

uint64_t content_left_behind_count(void)
{
	return (uint64_t)metric_value(&left_behind);
}
