#include "jobs/task/move_content_kind.h"

#include "base/clock.h"
#include "base/digest.h"
#include "base/parallel.h"
#include "jobs/task/task_private.h"
#include "storage/blob/blob_fallback.h"
#include "storage/blob/blob_owner.h"
#include "storage/blob/store_record.h"
#include "storage/cluster/running.h"
#include "storage/schema/feature_level.h"

#define PAGE 256

enum { OBJECTS, VERIFIED, COPIED_BYTES, AUDITED, FAILED, SECONDS_LEFT };
const char *const task_move_content_counts[] = {
	"objects", "verified", "copied_bytes", "audited", "failed", "seconds_left", NULL};

/* Each pass lists the fallback. The audit finds what a node has written there during the copy. */
enum pass { PASS_COUNT, PASS_COPY, PASS_AUDIT, PASS_END };

static struct content_move move;

struct page {
	struct engine *engine;
	enum pass pass;
	bool removes;
	struct blob_id *ids;
	size_t count;
	_Atomic uint64_t bytes;
	bool is_damaged[PAGE];
};

void task_move_content_set_stores(const struct content_move *stores)
{
	move = *stores;
}

/* Content that was purged during its copy must not come back. The rows must confirm the purge,
 * because another run of this task also removes from the fallback. A copy that stays is an orphan.
 */
static struct error *undo_if_purged(struct op *op, struct engine *engine, struct blob_id id)
{
	struct slice byte;
	bool has_rows;
	struct error *err = blob_read(move.from, op, id, 0, 1, &byte);
	if (!err || err->kind != ERR_NOT_FOUND)
		return err;
	TRY(blob_has_rows(op, engine, id, &has_rows));
	return has_rows ? NULL : blob_remove(move.to, op, id);
}

static struct error *copy(struct op *op, struct page *page, struct blob_id id)
{
	struct slice bytes;
	bool was_written, has_rows;
	struct error *err = blob_read(move.from, op, id, 0, UINT64_MAX, &bytes);
	if (err && err->kind == ERR_CORRUPT) {
		/* The damage does not matter in an orphan, or if there is a sound copy. */
		TRY(blob_has_rows(op, page->engine, id, &has_rows));
		return has_rows && blob_read(move.to, op, id, 0, UINT64_MAX, &bytes) ? err : NULL;
	}
	if (err)
		return err->kind == ERR_NOT_FOUND ? NULL : err;

	err = blob_ensure_copy(move.to, op, id, bytes, &was_written);
	/* It has probably just been purged, which the repeated step will see. */
	if (err && err->kind == ERR_NOT_FOUND)
		return error_reclassify(err, ERR_UNAVAILABLE);
	TRY(err);
	page->bytes += was_written ? bytes.len : 0;
	return was_written ? undo_if_purged(op, page->engine, id) : NULL;
}

static struct error *move_one(struct op *op, void *context, size_t index)
{
	struct page *page = context;
	const struct blob_id id = page->ids[index];
	struct slice byte;
	if (page->pass == PASS_AUDIT && !page->removes && !blob_read(move.to, op, id, 0, 1, &byte))
		return NULL;

	struct error *err = copy(op, page, id);
	page->is_damaged[index] = err && err->kind == ERR_CORRUPT;
	return page->is_damaged[index] ? NULL : err;
}

static struct error *move_page(struct op *op, struct page *page)
{
	struct blob_id verified[PAGE];
	size_t count = 0;
	TRY(parallel_each(op, page->count, move_one, page));
	for (size_t i = 0; page->removes && i < page->count; i++)
		if (!page->is_damaged[i])
			verified[count++] = page->ids[i];
	return count ? blob_remove_many(move.from, op, verified, count) : NULL;
}

static bool has_other_stores(const struct node_info *node, const void *context)
{
	const struct engine *engine = context;
	return slice_equal(node->datacenter, engine->datacenter) &&
	       !slice_equal(node->settings.content, move.announced);
}

static struct error *require_ready(struct op *op, const struct page *page)
{
	const struct node_info *other;
	bool is_ours = true;
	if (!move.from)
		return op_fail(op, ERR_INVALID,
			"set content.fallback_store to the old store on every node first");
	if (!features_allow(FEATURE_LEVEL_5))
		return op_fail(op, ERR_INVALID, "this requires that every node is upgraded");

	TRY(node_find_running(
		op, page->engine, (struct uuid){0}, has_other_stores, page->engine, &other));
	if (other)
		return op_fail(op, ERR_INVALID,
			"give every node the same content.store and content.fallback_store "
			"first; " SLICE_FMT " has " SLICE_FMT,
			SLICE_ARG(other->name), SLICE_ARG(other->settings.content));

	/* An empty bucket of the same name at a wrong endpoint would pass for a finished move. */
	if (move.from->owner)
		TRY(blob_owner_has_marker(op, move.from->owner, &is_ours));
	if (is_ours && page->removes)
		TRY(blob_is_exclusive(move.from, op, &is_ours));
	return is_ours ? NULL
		       : op_fail(op, ERR_INVALID,
				 "%s is not marked as this installation's alone; check the section "
				 "fallback_s3",
				 move.from_name);
}

static void count_page(
	struct op *op, struct task_run *run, const struct page *page, uint64_t took_ns)
{
	uint64_t *counts = run->counts;
	counts[page->pass == PASS_COUNT   ? OBJECTS
		: page->pass == PASS_COPY ? VERIFIED
					  : AUDITED] += page->count;
	counts[COPIED_BYTES] += page->bytes;
	for (size_t i = 0; i < page->count; i++) {
		if (!page->is_damaged[i])
			continue;
		counts[FAILED]++;
		task_add_finding(
			run, slice_from_cstr(arena_printf(&op->arena, "content %s is damaged",
				     uuid_text(&op->arena, page->ids[i].uuid))));
	}

	/* The audit makes about a fifth of the requests of the copy. */
	const uint64_t all = page->pass == PASS_COPY ? counts[OBJECTS] * 6 / 5 : counts[OBJECTS];
	const uint64_t done = counts[page->pass == PASS_COPY ? VERIFIED : AUDITED];
	counts[SECONDS_LEFT] = page->pass != PASS_COUNT && page->count && all > done
				       ? took_ns / page->count * (all - done) / NS_PER_S
				       : 0;
}

static struct error *release(struct op *op, struct task_run *run, struct engine *engine)
{
	if (run->counts[FAILED]) {
		task_add_finding(run, SLICE("keep the fallback; restore or purge the damaged mail, "
					    "and repeat this"));
		return NULL;
	}
	TRY(store_need_set(op, engine, slice_from_cstr(move.from_name), false));
	task_add_finding(run, slice_from_cstr(arena_printf(&op->arena,
				      "no mail needs the content in %s any more; you can remove "
				      "content.fallback_store",
				      move.from_name)));
	return NULL;
}

/* The cursor has a digest of the stores' names, the pass, and the last id. */
struct error *task_move_content_step(struct op *op, struct task_run *run, bool *ret_more)
{
	const uint64_t begun_ns = clock_monotonic_ns();
	uint8_t digest[SHA256_SIZE];
	sha256_of(move.announced, digest);
	const struct slice stores = slice_of(digest, sizeof(digest));
	struct reader cursor = reader_of(buf_as_slice(&run->cursor));
	if (run->cursor.len && !slice_equal(reader_bytes(&cursor, stores.len), stores))
		return op_fail(
			op, ERR_INVALID, "the content stores have changed; start the move again");

	struct page page = {.engine = mail_store_engine(run->store),
		.pass = reader_u8(&cursor),
		.removes = run->kind->parts & MOVE_CONTENT_REMOVES};
	TRY(require_ready(op, &page));
	*ret_more = page.pass < (run->counts[FAILED] ? PASS_AUDIT : PASS_END);
	if (!*ret_more)
		return release(op, run, page.engine);

	TRY(blob_list(move.from, op, cursor.rest, PAGE, &page.ids, &page.count));
	if (page.pass != PASS_COUNT)
		TRY(move_page(op, &page));
	if (run->pace && !run->pace(run->pace_context, page.pass == PASS_COPY ? page.count : 1))
		return op_fail(op, ERR_CANCELLED, "the task is stopping");

	count_page(op, run, &page, clock_monotonic_ns() - begun_ns);
	task_set_cursor(run, stores);
	buf_u8(&run->cursor, page.pass + !page.count);
	if (page.count)
		buf_append(&run->cursor, ID_SLICE(page.ids[page.count - 1]));
	return NULL;
}
