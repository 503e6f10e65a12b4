/* Appends messages: stores the content and the summary, and then commits. An idempotency key
 * suppresses duplicates. Content that is certainly uncommitted is filed for garbage collection. */

#include "mail/store/messages/append_private.h"

#include "base/clock.h"
#include "node/clock_guard.h"
#include "base/log.h"
#include "base/metric.h"
#include "base/parallel.h"
#include "base/random.h"
#include "node/steps.h"
#include "base/world.h"
#include "mail/store/account/known_damage.h"
#include "mail/store/content/equal_bodies.h"
#include "storage/blob/blob_by_size.h"
#include "mail/model/log_journal.h"
#include "mail/store/content/upload_ahead.h"
#include "mail/store/messages/append_guard.h"
#include "mail/store/messages/by_date.h"
#include "mail/store/messages/keywords.h"
#include "storage/schema/content.h"
#include "mail/store/steps.h"
#include "mail/store/folders/kept.h"

METRIC_COUNTER(appended, "messages_appended_total", "Messages added to a mailbox");
METRIC_COUNTER(duplicates, "duplicates_absorbed_total", "Duplicate appends suppressed");

METRIC_COUNTER(left_behind, "content_left_behind_total",
	"Uncommitted content objects that could not be marked for garbage collection");

static struct error *read_idempotency_row(struct op *op, struct append *append);

/* Has an append with this idempotency key been committed? *ret_row is the log row that proves it,
 * or NULL if the proof is the idempotency row. */
static struct error *find_earlier_append(struct op *op, struct append *append,
	struct commit_plan *plan, bool *ret_is_done, const struct log_row **ret_row)
{
	const struct slice key = append->request->once_key;
	*ret_row = NULL;
	*ret_is_done = false;
	if (!key.len)
		return NULL;
	/* The cached log starts after the point that the idempotency row covers, so a delivery in
	 * between would be missed. Read the row again. */
	const struct head *head = plan_head(plan);
	if (head_log_floor(head) > append->once_applied) {
		TRY(read_idempotency_row(op, append));
		append->once_applied = head->state.applied;
	}
	/* Search only the later log. For applied changes the idempotency row decides, because it
	 * expires when the key should. */
	TRY(plan_find_idempotency_key(op, plan, key, append->once_applied, ret_row));
	/* The log is newer than the idempotency row, so it takes precedence. But once the sender
	 * has its reply, the key is released: both it and the log row that created it are
	 * ignored. */
	bool is_released = append->has_once && append->once.released;
	if (*ret_row && is_released &&
		uuid_equal((*ret_row)->row.operation_id, append->once.operation_id))
		*ret_row = NULL;
	/* An idempotency row that is written with its commit can be read before a standby has
	 * either, and a failover then loses both. So for a MODSEQ above the known head, only the
	 * log proves the delivery. */
	bool may_be_lost = engine_is_atomic(append->store->engine) &&
			   append->once.modseq > append->once_applied;
	*ret_is_done = *ret_row || (append->has_once && !is_released && !may_be_lost);
	return NULL;
}

static struct error *result_of_log(
	struct op *op, const struct log_row *row, struct append_result *result)
{
	struct log_reader log = log_entry_read(op, row->row.entry);
	struct log_item item;
	while (log_reader_next(&log, &item))
		if (item.kind == LOG_APPEND) {
			*result = (struct append_result){.mailbox = item.mailbox,
				.message.uuid = item.row.message_id,
				.blob.uuid = item.row.blob_id,
				.uid = item.uid,
				.uidvalidity = item.uidvalidity,
				.modseq = row->modseq,
				.was_done_before = true};
			return NULL;
		}
	return log.err ? log.err
		       : op_fail(op, ERR_CORRUPT, "an idempotency key has no matching append");
}

static struct error *answer_duplicate(struct op *op, const struct append *append,
	const struct commit_plan *plan, const struct log_row *row)
{
	metric_add(&duplicates, 1);
	if (row) {
		TRY(plan_replicate(op, plan, row));
		append->result->was_done_before = true;
		return append->own ? NULL : result_of_log(op, row, append->result);
	}
	*append->result = (struct append_result){.mailbox.uuid = append->once.mailbox_id,
		.message.uuid = append->once.message_id,
		.uid = append->once.uid,
		.uidvalidity = append->once.uidvalidity,
		.modseq = append->once.modseq,
		.was_done_before = true};
	return NULL;
}

static struct error *target_of(struct op *op, const struct append_request *request,
	struct commit_plan *plan, struct mailbox_id *ret_mailbox)
{
	if (!ID_IS_NIL(request->mailbox)) {
		*ret_mailbox = request->mailbox;
		return NULL;
	}
	if (!plan_find_path(plan, request->path, ret_mailbox))
		return op_fail(
			op, ERR_NOT_FOUND, "no mailbox " SLICE_FMT, SLICE_ARG(request->path));
	return NULL;
}

/* Plans one message: charges the quota, assigns the UID and adds the log item. */
static struct error *plan_part(struct op *op, const struct append *append, struct commit_plan *plan,
	struct mailbox_id mailbox, const struct keyword_names *slots, size_t index,
	struct buf *entry)
{
	const struct part *part = &append->parts[index];
	const struct append_request *request = part->request;
	if (request->ignores_quota) {
		plan_state(plan)->used_bytes += request->content.len;
		plan_state(plan)->used_count++;
	} else {
		TRY(plan_take_quota(op, append->store, plan, request->content.len, 1));
	}
	plan_next_uid(op, plan, entry, mailbox, request->uid);
	struct account_mailbox *row = plan_change_mailbox(plan, mailbox);
	if (row->uidnext == UINT32_MAX)
		return op_fail(op, ERR_LIMIT, "the mailbox has no UIDs left");
	struct message message = part->message;
	const struct thread_candidate *thread = &append->threads.candidates[index];
	message.thread_id = thread->thread_id;
	TRY(plan_date_period(op, plan, message.internal_date_us));
	message.keywords = keyword_set_of(slots, request->keywords, request->keyword_count);
	message.uid = row->uidnext++;
	if (is_planted(BUG_DOUBLED_UID) && random_below(8) == 0)
		row->uidnext--;
	message.modseq = plan_modseq(plan);
	row->highest_modseq = message.modseq;
	count_message(row, message.flags, message.size, +1);

	struct mailbox_message stored;
	message_to_row(&op->arena, &message, &stored);
	log_entry_append(entry, mailbox, message.uid, row->uidvalidity, &stored, thread->new_keys);
	if (!ID_IS_NIL(request->origin))
		log_journal_origin(entry, mailbox, message.uid, request->origin);
	append->result[index] = (struct append_result){.mailbox = mailbox,
		.thread_id = message.thread_id,
		.message = message.id,
		.blob = message.blob_id,
		.uidvalidity = row->uidvalidity,
		.uid = message.uid,
		.modseq = message.modseq};
	return NULL;
}

/* Expunges the replaced message in the same commit. */
static struct error *plan_replaced(
	struct op *op, const struct append *append, struct commit_plan *plan, struct buf *entry)
{
	struct append_batch *batch = append->batch;
	struct snapshot *snapshot;
	struct snapshot_message message;
	struct uid_set uids;
	const struct account_mailbox *row;
	uint32_t position;
	TRY(plan_live_mailbox(op, plan, batch->replaced_mailbox, &row));
	TRY(plan_snapshot(op, append->store, plan, batch->replaced_mailbox, &snapshot));
	batch->replaced_is_gone =
		!snapshot_find(snapshot, batch->replaced_uid, &position, &message);
	uid_set_init(&uids, &op->arena);
	uid_set_add(&uids, batch->replaced_uid);
	struct error *err =
		batch->replaced_is_gone
			? op_fail(op, ERR_NOT_FOUND, "the message to be replaced no longer exists")
			: plan_deletion(op, append->store, plan, snapshot, &uids, entry);
	snapshot_unref(snapshot);
	return err;
}

static struct keyword_names all_keywords(struct op *op, const struct part *parts, size_t part_count)
{
	struct keyword_names all = {0};
	size_t count = 0;
	for (size_t i = 0; i < part_count; i++)
		count += parts[i].request->keyword_count;
	if (!count)
		return all;
	all.names = ARENA_ARRAY(&op->arena, struct slice, count);
	for (size_t i = 0; i < part_count; i++)
		for (size_t k = 0; k < parts[i].request->keyword_count; k++)
			all.names[all.count++] = parts[i].request->keywords[k];
	return all;
}

/* Plans `count` messages from `first` on, which all go to the mailbox that the first one names. */
static struct error *plan_parts(
	struct op *op, struct commit_plan *plan, struct append *append, size_t first, size_t count)
{
	struct mailbox_id mailbox;
	const struct account_mailbox *before;
	if (append->batch && append->batch->replaced_uid)
		plan_date_deletions(plan);
	TRY(target_of(op, append->parts[first].request, plan, &mailbox));
	TRY(plan_live_mailbox(op, plan, mailbox, &before));
	struct copy_pieces *pieces = append->batch ? append->batch->pieces : NULL;
	const struct keyword_names wanted = all_keywords(op, append->parts + first, count);
	struct keyword_names slots;
	TRY(plan_incoming_keywords(op, append->store, plan, mailbox, &wanted, &slots));
	struct buf entry = log_entry_begin(&op->arena);
	/* Expunge first, so that the freed quota is available to the new messages. */
	if (append->batch && append->batch->replaced_uid)
		TRY(plan_replaced(op, append, plan, &entry));
	for (size_t i = first; i < first + count; i++)
		TRY(plan_part(op, append, plan, mailbox, &slots, i, &entry));
	keyword_slots_store(&op->arena, &slots, plan_change_mailbox(plan, mailbox));
	if (pieces)
		plan_pieces(op, append->store, plan, pieces, append->result[first].uid, count);
	plan_log(plan, buf_as_slice(&entry));
	return NULL;
}

struct error *plan_append_step(struct op *op, struct commit_plan *plan, struct append *append,
	size_t index, struct append_result *ret_result)
{
	TRY(plan_parts(op, plan, append, index, 1));
	*ret_result = append->result[index];
	return NULL;
}

static struct error *plan_append(struct op *op, struct commit_plan *plan, void *context)
{
	struct append *append = context;
	const struct log_row *done;
	bool is_done;
	TRY(find_earlier_append(op, append, plan, &is_done, &done));
	if (is_done)
		return answer_duplicate(op, append, plan, done);
	append->result->was_done_before = false;
	if (append->request->guard)
		TRY(plan_check_document(op, plan, append->request->guard));
	TRY(plan_threads(op, append->store->engine, plan, &append->threads));
	return append->own ? append->own->plan(op, plan, append, append->own->context)
			   : plan_parts(op, plan, append, 0, append->part_count);
}

static struct engine_read idempotency_read(struct op *op, const struct append_request *request)
{
	return (struct engine_read){.table = &idempotency_table,
		.partition = key_idempotency(&op->arena, request->account, request->once_key),
		.key = key_kind_row(&op->arena, 0)};
}

static struct error *take_idempotency_row(
	struct op *op, struct append *append, const struct engine_read *read)
{
	append->has_once = read->found;
	if (!append->has_once)
		return NULL;
	struct error *err = row_decode(op, &idempotency_row, read->row.value, &append->once);
	/* A damaged row counts as missing. The mail is delivered, at worst twice. */
	append->has_once = !err;
	return err && err->kind == ERR_CORRUPT ? NULL : err;
}

static struct error *read_idempotency_row(struct op *op, struct append *append)
{
	if (!append->request->once_key.len)
		return NULL;
	struct engine_read read = idempotency_read(op, append->request);
	TRY(engine_get_many(append->store->engine, op, &read, 1, READ_NORMAL));
	return take_idempotency_row(op, append, &read);
}

/* The thread lookup allocates one spare element of `reads`, which takes the idempotency row. */
size_t append_list_reads(struct op *op, struct append *append)
{
	size_t count = append->threads.read_count;
	if (append->request->once_key.len)
		append->threads.reads[count++] = idempotency_read(op, append->request);
	return count;
}

struct error *append_take_reads(struct op *op, struct append *append)
{
	const struct engine_read *read = &append->threads.reads[append->threads.read_count];
	return append->request->once_key.len ? take_idempotency_row(op, append, read) : NULL;
}

static struct error *copy_applied(struct op *op, const struct head *head, void *context)
{
	*(uint64_t *)context = head_applied(head);
	return NULL;
}

/* Resolves every uncertain commit with this idempotency key first, so that a retry does not deliver
 * twice. */
static struct error *resolve_earlier(struct op *op, struct append *append)
{
	const struct append_request *request = append->request;
	struct ledger_entry entry;
	struct commit *commit = append->store->commit;
	bool applied;
	while (request->once_key.len && ledger_find_idempotency_key(op, commit_ledger(commit),
						request->account, request->once_key, &entry))
		TRY(commit_resolve(op, commit, &entry, &applied));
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

/* Is it worth storing the parts in parallel? Not if they share content, because the others depend
 * on the part that stores it. */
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

/* A short timeout, because the client is waiting, usually after another request has timed out. */
#define ABANDON_NS (500 * NS_PER_MS)

struct slice append_stored_content(struct op *op, const struct append *append)
{
	return undo_detail(op, append, true);
}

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

/* Finds the latest delivery with the key. An unapplied delivery in the log is newer than the
 * idempotency row, and releasing the key needs a higher version than the row that it will produce.
 * `applied` is read before the row, so that no delivery falls between the two. */
static struct error *find_latest(struct op *op, struct append *append)
{
	struct commit *commit = append->store->commit;
	struct account_id account = append->request->account;
	uint64_t applied;
	const struct log_row *row;
	TRY(commit_read_cached(op, commit, account, copy_applied, &applied));
	TRY(commit_find_idempotency_key(
		op, commit, account, append->request->once_key, applied, &row));
	if (!row)
		return read_idempotency_row(op, append);
	append->has_once = true;
	append->once = (struct once){.operation_id = row->row.operation_id, .modseq = row->modseq};
	struct log_reader log = log_entry_read(op, row->row.entry);
	for (struct log_item item;
		uuid_is_nil(append->once.message_id) && log_reader_next(&log, &item);)
		if (item.kind == LOG_APPEND)
			append->once.message_id = item.row.message_id;
	return log.err;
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
		TRY(find_latest(op, append));
	return has_room || append->has_once
		       ? NULL
		       : op_fail(op, ERR_LIMIT, "over quota: the message does not fit");
}

struct commit_change append_change(
	struct op *op, struct append *append, const struct mutations *staged)
{
	const struct append_request *request = append->request;
	struct commit_change change = {.plan = plan_append,
		.context = append,
		.commits_if_noop = append->own != NULL,
		.once_key = request->once_key,
		.ledger_detail = undo_detail(op, append, false),
		.content_put_ns = append->begun_ns};
	if (request->shared)
		change.content_put_ns = MIN_OF(change.content_put_ns, request->shared->made_ns);
	if (engine_is_atomic(append->store->engine))
		change.content = staged;
	return change;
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
		append_abandon(op, append->store, append_stored_content(op, append));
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
	TRY(resolve_earlier(op, append));
	if (request->once_key.len)
		TRY(commit_read_cached(op, append->store->commit, request->account, copy_applied,
			&append->once_applied));
	TRY(refuse_early(op, append));

	struct error *err = share_bodies(op, append);
	if (!err) {
		take_uploads(append);
		err = begin_threads(op, append);
	}
	if (err)
		append_abandon(op, append->store, append_stored_content(op, append));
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

struct error *mailbox_find_appended(struct op *op, struct mail_store *store,
	struct account_id account, struct slice once_key, struct message_id *ret_message)
{
	struct append_request request = {.account = account, .once_key = once_key};
	struct append append = {.store = store, .request = &request};
	TRY(find_latest(op, &append));
	ret_message->uuid = append.has_once ? append.once.message_id : (struct uuid){0};
	return NULL;
}

struct error *mailbox_release_idempotency_key(
	struct op *op, struct mail_store *store, struct account_id account, struct slice once_key)
{
	struct arena *arena = &op->arena;
	struct append_request request = {.account = account, .once_key = once_key};
	struct append append = {.store = store, .request = &request};
	TRY(find_latest(op, &append));
	if (!append.has_once || append.once.released)
		return NULL;
	append.once.released = 1;
	struct mutations rows = {.arena = arena};
	mutations_put(&rows, &idempotency_table, key_idempotency(arena, account, once_key),
		key_kind_row(arena, 0), row_encode_in(arena, &idempotency_row, &append.once),
		append.once.modseq + 1);
	return engine_write(store->engine, op, rows.items, rows.count, RELAXED);
}
