/* The equal_body table maps a keyed digest of a body and its domain to a blob. The row is only a
 * pointer to a candidate: an append compares the stored bytes with its own before it reuses the
 * blob, unless the same delivery has just done so. So the rows need no CAS and no durable write.
 * Lookups and comparisons get only a part of the operation's time, and when one fails, the body is
 * simply stored again. */

#include "mail/store/content/equal_bodies.h"

#include "node/clock_guard.h"
#include "base/log.h"
#include "base/metric.h"
#include "base/parallel.h"
#include "storage/schema/equal_body.h"
#include "storage/engine/sites.h"
#include "storage/blob/blob_inline.h"
#include "storage/blob/blob_sealed.h"
#include "mail/store/content/damage.h"
#include "mail/store/internal.h"

METRIC_COUNTER(saved_bytes, "content_deduplicated_bytes_total",
	"Bytes of message bodies that were not stored because an equal body was");
METRIC_COUNTER(failures, "content_deduplication_failures_total",
	"Failed steps of deduplication; the mail is stored in any case");

#define ROW_TIMEOUT_NS (2 * NS_PER_S)
#define VERIFY_TIMEOUT_NS (10 * NS_PER_S)
/* Deduplication pauses for this long after a write has missed a data centre. */
#define FALLBACK_PAUSE_NS (60 * NS_PER_S)
#define SAVING_PARTITION SLICE("\0")

bool deduplicates_bodies;

/* ---- Optional steps, whose failure costs only another copy ---- */

/* Begins an optional step, with a short deadline that leaves most of the operation's time to the
 * append. Returns the deadline to pass to step_end(). */
static uint64_t step_begin(struct op *op, uint64_t timeout_ns)
{
	const uint64_t deadline_ns = op->deadline_ns;
	op->deadline_ns = clock_monotonic_ns() + MIN_OF(timeout_ns, op_time_left_ns(op) / 4);
	return deadline_ns;
}

/* Returns whether the step has succeeded. */
static bool step_end(struct op *op, uint64_t deadline_ns, const struct error *err)
{
	op->deadline_ns = deadline_ns;
	if (err) {
		metric_add(&failures, 1);
		log_info(op, "deduplication-failed", FIELD_ERROR(op, err));
	}
	return !err;
}

static bool try_write(struct op *op, struct engine *engine, const struct mutation *row)
{
	const uint64_t deadline_ns = step_begin(op, ROW_TIMEOUT_NS);
	return step_end(op, deadline_ns, engine_write(engine, op, row, 1, RELAXED));
}

/* ---- Which bodies are shared ---- */

static bool writes_reach_all_sites(struct sites *sites)
{
	const uint64_t now_ns = clock_boottime_ns();
	return sites_are_settled(sites) && !sites_are_cut(sites) &&
	       !sites_wrote_locally_since(sites, now_ns - MIN_OF(now_ns, FALLBACK_PAUSE_NS));
}

static struct error *copy_domain(struct op *op, const struct head *head, void *context)
{
	const struct slice address = head->state.address;
	size_t start = address.len;
	while (start && AT(address, start - 1) != '@')
		start--;
	*(struct slice *)context = arena_dup(&op->arena, slice_from(address, start));
	return NULL;
}

/* Each domain has its own deduplication keys, because the duration of an append reveals whether the
 * body was already stored. */
static struct error *make_key(
	struct op *op, struct mail_store *store, struct account_id account, struct body *body)
{
	struct slice domain;
	struct buf name = buf_in(&op->arena);
	TRY(commit_read_cached(op, store->commit, account, copy_domain, &domain));

	sha256_of(body->bytes, body->sha256);
	buf_append(&name, slice_of(body->sha256, SHA256_SIZE));
	buf_append(&name, domain);
	return blob_keyed_digest(store->blobs, op, buf_as_slice(&name), body->key);
}

struct body *body_of_request(struct op *op, struct mail_store *store,
	const struct append_request *request, size_t header_length)
{
	const struct slice bytes = slice_from(request->content, header_length);
	const uint64_t min_bytes = mail_settings.share_min_bytes;
	if (!deduplicates_bodies)
		return NULL;
	/* The header must be small enough to be stored as inline content. */
	if (!min_bytes || bytes.len < min_bytes || !header_length ||
		header_length > BLOB_INLINE_MAX)
		return NULL;
	/* A restored message must not depend on the content that it replaces. */
	if (!ID_IS_NIL(request->origin))
		return NULL;
	if (!clock_is_trusted() || !writes_reach_all_sites(store->engine->sites))
		return NULL;

	struct body *body = ARENA_NEW(&op->arena, struct body);
	body->bytes = bytes;
	if (request->shared)
		body->verified = request->shared->body;
	const struct error *err = make_key(op, store, request->account, body);
	return step_end(op, op->deadline_ns, err) ? body : NULL;
}

/* ---- Reusing and publishing blobs ---- */

/* A row of equal_body. All fields are zero if there is no row. */
struct entry {
	struct equal_body row;
	uint64_t version;
};

static struct error *read_entry(
	struct op *op, struct engine *engine, const struct body *body, struct entry *inout_entry)
{
	struct engine_row row;
	bool found;
	TRY(engine_get(engine, op, &equal_body_table, slice_of(body->key, SHA256_SIZE),
		key_kind_row(&op->arena, 0), READ_NORMAL, &found, &row));
	if (!found)
		return NULL;

	/* A damaged row names no blob, and is then replaced. */
	inout_entry->version = row.version;
	struct error *err = row_decode(op, &equal_body_row, row.value, &inout_entry->row);
	if (err)
		inout_entry->row = (struct equal_body){0};
	return engine_skip_damaged(op, &equal_body_table, err) ? NULL : err;
}

static bool write_entry(
	struct op *op, struct engine *engine, const struct body *body, const struct entry *entry)
{
	const struct mutation row = {.table = &equal_body_table,
		.partition = slice_of(body->key, SHA256_SIZE),
		.key = key_kind_row(&op->arena, 0),
		.value = row_encode_in(&op->arena, &equal_body_row, &entry->row),
		.version = entry->version};
	return try_write(op, engine, &row);
}

/* May another message still share this body? Not if the blob is dated in the future: either it
 * would be kept for too long, or this node's clock is behind. */
static bool is_open(const struct equal_body *row)
{
	const struct blob_id blob = {row->blob_id};
	return blob_is_body(blob) && row->joins < BODY_JOINS_MAX &&
	       !clock_is_in_future(blob_put_us(blob)) &&
	       clock_realtime_us() < blob_put_us(blob) + BODY_JOINED_US;
}

/* Compares the bytes, so that neither damage nor a wrong row can give a message another body. */
static struct error *verify(
	struct op *op, struct mail_store *store, const struct body *body, struct blob_id blob)
{
	OP_MODE(op, bypasses_cache, true);
	const struct arena_mark mark = arena_mark(&op->arena);
	struct slice stored;
	struct error *err = blob_read(store->blobs, op, blob, 0, UINT64_MAX, &stored);
	/* Other messages have this body, so damage must become a health finding. With several data
	 * centres it is not reported, because the blob may just be partly replicated. */
	if (err && err->kind == ERR_CORRUPT && !store->engine->has_remote_datacenters)
		content_damage_found_us = clock_realtime_us();
	if (!err && !slice_equal(stored, body->bytes))
		err = op_fail(op, ERR_CORRUPT, "content %s is not the expected body",
			uuid_text(&op->arena, blob.uuid));
	return op_release(op, mark, err);
}

static bool try_join(
	struct op *op, struct mail_store *store, const struct body *body, const struct entry *entry)
{
	/* Count this use of the blob before the slow read, so that few appends see the same
	 * count. */
	const struct blob_id blob = {entry->row.blob_id};
	const struct entry counted = {{blob.uuid, entry->row.joins + 1}, entry->version + 1};
	if (!is_open(&entry->row) || !write_entry(op, store->engine, body, &counted))
		return false;
	if (ID_EQUAL(blob, body->verified))
		return true;

	const uint64_t deadline_ns = step_begin(op, VERIFY_TIMEOUT_NS);
	return step_end(op, deadline_ns, verify(op, store, body, blob));
}

static struct error *put_and_publish(
	struct op *op, struct mail_store *store, struct body *body, const struct entry *earlier)
{
	const uint64_t begun_ns = clock_boottime_ns();
	body->blob.uuid = uuid_v7();
	body->blob.uuid.bytes[6] = (body->blob.uuid.bytes[6] & 0x0f) | BODY_UUID_VERSION << 4;
	struct error *err = blob_put(store->blobs, op, body->blob, body->bytes,
		slice_of(body->sha256, SHA256_SIZE), NULL);
	body->is_put = !err || !error_nothing_written(err);
	TRY(err);

	/* A blob that may be stored only in this data centre gets no equal_body row, because a
	 * message that shared it would not know to send it to the others. */
	if (sites_wrote_locally_since(store->engine->sites, begun_ns))
		return NULL;

	/* Each reuse of a blob raises the row's version, so the new version must exceed any that
	 * the earlier blob's row can reach. */
	const struct entry entry = {{.blob_id = body->blob.uuid},
		MAX_OF(clock_realtime_us(), earlier->version + BODY_JOINS_MAX + 1)};
	write_entry(op, store->engine, body, &entry);
	return NULL;
}

static struct error *store_body(struct op *op, struct mail_store *store, struct body *body)
{
	struct entry entry = {0};
	const uint64_t deadline_ns = step_begin(op, ROW_TIMEOUT_NS);
	if (!step_end(op, deadline_ns, read_entry(op, store->engine, body, &entry)))
		return NULL;

	body->is_joined = try_join(op, store, body, &entry);
	if (!body->is_joined)
		return put_and_publish(op, store, body, &entry);
	body->blob.uuid = entry.row.blob_id;
	return NULL;
}

struct body_list {
	struct mail_store *store;
	struct body *const *items;
	size_t count;
};

/* Stores one group of equal bodies. The call for the group's first member handles all of them in
 * turn, so that the later ones share its blob. */
static struct error *store_equal_bodies(struct op *op, void *context, size_t first)
{
	const struct body_list *list = context;
	for (size_t i = 0; i < list->count; i++) {
		if (memcmp(list->items[i]->key, list->items[first]->key, SHA256_SIZE) != 0)
			continue;
		if (i < first)
			break;
		TRY(store_body(op, list->store, list->items[i]));
	}
	return NULL;
}

struct error *bodies_store(
	struct op *op, struct mail_store *store, struct body *const *bodies, size_t count)
{
	struct body_list list = {store, bodies, count};
	if (count > 1)
		return parallel_each(op, count, store_equal_bodies, &list);
	return count ? store_body(op, store, *bodies) : NULL;
}

/* ---- Bytes saved by deduplication ---- */

void body_saving_add(struct op *op, struct mail_store *store, uint64_t bytes)
{
	metric_add(&saved_bytes, (int64_t)bytes);

	/* The total also serves as the row's version, so the highest total wins and makes up for
	 * lost writes. */
	const struct body_saving total = {(uint64_t)metric_value(&saved_bytes)};
	const struct mutation row = {.table = &body_saving_table,
		.partition = SAVING_PARTITION,
		.key = key_id_row(&op->arena, 0, store->instance),
		.value = row_encode_in(&op->arena, &body_saving_row, &total),
		.version = total.bytes};
	try_write(op, store->engine, &row);
}

struct error *body_saving_get(struct op *op, struct mail_store *store, uint64_t *ret_bytes)
{
	struct engine_rows rows;
	TRY(engine_scan(store->engine, op, &body_saving_table, SAVING_PARTITION, SLICE_NONE,
		SLICE_NONE, SIZE_MAX, false, READ_RELAXED, &rows));

	*ret_bytes = 0;
	for (size_t i = 0; i < rows.count; i++) {
		struct body_saving run;
		struct error *err = row_decode(op, &body_saving_row, rows.rows[i].value, &run);
		if (engine_skip_damaged(op, &body_saving_table, err))
			continue;
		TRY(err);
		*ret_bytes += run.bytes;
	}
	return NULL;
}
