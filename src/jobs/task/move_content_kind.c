/* Moves content from the fallback store to the primary store, one page in each step. The passes
 * count the fallback's objects, copy them, copy late writes if the task also removes, and prove
 * that the primary store is complete. The proof walks the rows instead of the listing, so it also
 * finds content that both stores lack. Only then is the fallback released. Every step first checks
 * that the running nodes of this data centre use the same two stores, and a step that removes also
 * checks that the two are different places. */

#include "jobs/task/move_content_kind.h"

#include "base/clock.h"
#include "base/digest.h"
#include "base/parallel.h"
#include "jobs/task/task_private.h"
#include "storage/blob/blob_fallback.h"
#include "storage/bucket/blob_owner.h"
#include "storage/bucket/blob_s3.h"
#include "storage/copies/content_proof.h"
#include "storage/copies/store_record.h"
#include "storage/cluster/running.h"

#define PAGE 256
/* Objects below this size are copied 16 at a time, and larger ones alone. Each is in memory up to
 * three times. */
#define PARALLEL_BELOW MIB(1)

enum { OBJECTS, VERIFIED, COPIED_BYTES, AUDITED, FAILED, SECONDS_LEFT };
const char *const task_move_content_counts[] = {
	"objects", "verified", "copied_bytes", "audited", "failed", "seconds_left", NULL};

/* The first three passes list the fallback, and PASS_PROVE walks the rows. PASS_SWEEP moves what
 * nodes have written to the fallback during the copy, and runs only in empty-fallback. */
enum pass { PASS_COUNT, PASS_COPY, PASS_SWEEP, PASS_PROVE, PASS_END };

enum outcome { TOO_LARGE, IS_COPIED, IS_DAMAGED };

static struct content_move move;

struct page {
	struct engine *engine;
	enum pass pass;
	bool removes;
	struct blob_id *ids;
	size_t count;
	_Atomic uint64_t bytes;
	enum outcome outcomes[PAGE];
	const char **losses; /* the findings about lost content, in `losses_arena` */
	size_t loss_count;
	struct arena losses_arena;
};

void task_move_content_set_stores(const struct content_move *stores)
{
	move = *stores;
}

/* Removes the new copy of a blob that was purged while it was being copied. The blob must also have
 * lost its rows, because another run of this task may have removed it from the fallback. A copy
 * that cannot be removed yet is left as an orphan. */
static struct error *undo_if_purged(struct op *op, struct engine *engine, struct blob_id id)
{
	struct slice byte;
	bool has_rows;
	struct error *err = blob_read(move.from, op, id, 0, 1, &byte);
	if (!err || err->kind != ERR_NOT_FOUND)
		return err;
	TRY(blob_has_rows(op, engine, id, &has_rows));
	err = has_rows ? NULL : blob_remove(move.to, op, id);
	return blob_s3_removal_is_deferred(err) ? NULL : err;
}

/* Writes a blob to the new store. This never fails with ERR_NOT_FOUND or ERR_CORRUPT, which the
 * callers would take for a loss in the old store. */
static struct error *store_copy(
	struct op *op, struct page *page, struct blob_id id, struct slice bytes)
{
	bool was_written;
	struct error *err = blob_ensure_copy(move.to, op, id, bytes, &was_written);
	if (!err && was_written) {
		page->bytes += bytes.len;
		err = undo_if_purged(op, page->engine, id);
	}

	/* The blob has probably just been purged, which the repeated step will see. */
	if (err && err->kind == ERR_NOT_FOUND)
		return error_reclassify(err, ERR_UNAVAILABLE);
	return err && err->kind == ERR_CORRUPT ? error_reclassify(err, ERR_INVALID) : err;
}

/* Copies the object if it is smaller than `limit`. Listings give no sizes, so the size is found by
 * reading up to `limit` bytes. */
static struct error *copy_below(struct op *op, struct page *page, size_t index, uint64_t limit)
{
	const struct blob_id id = page->ids[index];
	struct slice bytes;
	bool has_rows;
	struct error *err = blob_read(move.from, op, id, 0, limit, &bytes);
	page->outcomes[index] = !err && bytes.len == limit ? TOO_LARGE : IS_COPIED;
	if (!err)
		return bytes.len == limit ? NULL : store_copy(op, page, id, bytes);
	if (err->kind != ERR_CORRUPT)
		return err->kind == ERR_NOT_FOUND ? NULL : err;

	/* The damage does not matter in an orphan, or if there is a sound copy. */
	TRY(blob_has_rows(op, page->engine, id, &has_rows));
	if (has_rows && (blob_read(move.to, op, id, 0, limit, &bytes) || bytes.len == limit))
		page->outcomes[index] = IS_DAMAGED;
	return NULL;
}

static struct error *copy_if_small(struct op *op, void *page, size_t index)
{
	return copy_below(op, page, index, PARALLEL_BELOW);
}

static struct error *keep_pace(struct op *op, struct task_run *run, size_t objects)
{
	return run->pace && !run->pace(run->pace_context, objects)
		       ? op_fail(op, ERR_CANCELLED, "the task is stopping")
		       : NULL;
}

static struct error *move_page(struct op *op, struct task_run *run, struct page *page)
{
	TRY(parallel_each(op, page->count, copy_if_small, page));
	struct arena_mark mark = arena_mark(&op->arena);
	for (size_t i = 0; i < page->count; i++) {
		if (page->outcomes[i] != TOO_LARGE)
			continue;
		TRY(op_release(op, mark, copy_below(op, page, i, UINT64_MAX)));
		TRY(keep_pace(op, run, 0));
	}

	struct blob_id verified[PAGE];
	size_t count = 0;
	for (size_t i = 0; page->removes && i < page->count; i++)
		if (page->outcomes[i] == IS_COPIED)
			verified[count++] = page->ids[i];
	return count ? blob_remove_many(move.from, op, verified, count) : NULL;
}

/* ---- The proof ---- */

static struct error *copy_from_fallback(struct op *op, void *page, struct blob_id id)
{
	struct slice bytes;
	struct error *err = blob_read(move.from, op, id, 0, UINT64_MAX, &bytes);
	if (!err)
		return store_copy(op, page, id, bytes);
	if (err->kind != ERR_NOT_FOUND && err->kind != ERR_CORRUPT)
		return err;

	/* Another run may have moved the blob meanwhile, and an outage of the new store is not a
	 * loss. */
	struct error *in_new = blob_read(move.to, op, id, 0, 1, &bytes);
	if (!in_new || (in_new->kind != ERR_NOT_FOUND && in_new->kind != ERR_CORRUPT))
		return in_new;
	if (err->kind == ERR_NOT_FOUND)
		TRY(content_confirm_missing(op, ((struct page *)page)->engine, move.from, id));
	return err;
}

static void note_loss(void *context, const char *text)
{
	struct page *page = context;
	const char *kept = arena_printf(&page->losses_arena, "%s", text);
	*ARENA_PUSH(&page->losses_arena, page->losses, page->loss_count) = kept;
}

static struct error *prove_page(struct op *op, struct page *page, struct slice *inout_position)
{
	const struct content_proof proof = {.engine = page->engine,
		.store = move.to,
		.skips_inline = true,
		.copy_from_old = copy_from_fallback,
		.report_lost = note_loss,
		.context = page};
	TRY(content_proof_list_blobs(op, page->engine, inout_position, &page->ids, &page->count));
	return content_prove(op, &proof, page->ids, page->count);
}

/* ---- Steps ---- */

static bool has_other_stores(const struct node_info *node, const void *context)
{
	const struct engine *engine = context;
	return slice_equal(node->datacenter, engine->datacenter) &&
	       !slice_equal(node->settings.content, move.announced);
}

/* Checks with a probe object that the two stores are different places. Different settings can lead
 * to the same objects, such as the prefixes a/ and a// on some stores, and each object would then
 * be taken for its own copy. A probe that is left behind is an orphan. */
static struct error *require_two_places(struct op *op)
{
	const struct blob_id probe = {uuid_v7()};
	struct slice bytes;
	if (!move.from->is_outside_engine || !move.to->is_outside_engine)
		return NULL;

	TRY(blob_put_copy(move.to, op, probe, SLICE("probe"), NULL));
	struct error *in_old = blob_read(move.from, op, probe, 0, UINT64_MAX, &bytes);
	TRY(blob_s3_remove_probe(op, move.to, probe));
	if (in_old)
		return in_old->kind == ERR_NOT_FOUND ? NULL : in_old;
	return op_fail(op, ERR_INVALID,
		"%s is the same place as content.store, so it must not be emptied; check the "
		"sections s3 and fallback_s3",
		move.from_name);
}

static struct error *require_ready(struct op *op, const struct page *page)
{
	const struct node_info *other;
	bool is_ours = true;
	if (!move.from)
		return op_fail(op, ERR_INVALID,
			"set content.fallback_store to the old store on every node first");

	TRY(node_find_running(
		op, page->engine, (struct uuid){0}, has_other_stores, page->engine, &other));
	if (other)
		return op_fail(op, ERR_INVALID,
			"give every node the same content.store and content.fallback_store "
			"first; " SLICE_FMT " has " SLICE_FMT,
			SLICE_ARG(other->name), SLICE_ARG(other->settings.content));

	/* The fallback must have this installation's marker. Otherwise an empty bucket of the same
	 * name at a wrong endpoint would look like a finished move. */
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

/* Waits until this node holds the bucket's token and may remove objects. The wait does not fail the
 * task. */
static struct error *await_right_to_remove(struct op *op, struct task_run *run)
{
	for (;; clock_sleep_ns(NS_PER_S)) {
		AUTO_OP(check, "move content");
		const struct error *err = blob_s3_check_removal(&check, move.from);
		if (!err || err->kind != ERR_CONFLICT)
			return op_error_copy(op, err);
		TRY(keep_pace(op, run, 0));
	}
}

static void count_page(struct task_run *run, const struct page *page, uint64_t took_ns)
{
	uint64_t *counts = run->counts;
	if (page->pass != PASS_SWEEP)
		counts[page->pass == PASS_COUNT   ? OBJECTS
			: page->pass == PASS_COPY ? VERIFIED
						  : AUDITED] += page->count;
	counts[COPIED_BYTES] += page->bytes;
	counts[FAILED] += page->loss_count;
	for (size_t i = 0; i < page->loss_count; i++)
		task_add_finding(run, slice_from_cstr(page->losses[i]));

	/* The factor 6/5 allows for PASS_PROVE, which makes about a fifth as many requests as the
	 * copy. */
	const uint64_t all = page->pass == PASS_COPY ? counts[OBJECTS] * 6 / 5 : counts[OBJECTS];
	const uint64_t done = counts[page->pass == PASS_COPY ? VERIFIED : AUDITED];
	counts[SECONDS_LEFT] = page->pass != PASS_COUNT && page->count && all > done
				       ? took_ns / page->count * (all - done) / NS_PER_S
				       : 0;
}

static struct error *release(struct op *op, struct task_run *run, struct engine *engine)
{
	TRY(store_place_release(op, engine, slice_from_cstr(move.from_name)));
	task_add_finding(run, slice_printf(&op->arena,
				      "no %smail needs the content in %s any more; you can remove "
				      "content.fallback_store",
				      run->counts[FAILED] ? "other " : "", move.from_name));
	return NULL;
}

/* Handles one page of the current pass. *inout_position becomes empty at the end of the pass. */
static struct error *take_page(
	struct op *op, struct task_run *run, struct page *page, struct slice *inout_position)
{
	if (page->pass == PASS_PROVE)
		return prove_page(op, page, inout_position);

	if (page->pass != PASS_SWEEP || page->removes)
		TRY(blob_list(move.from, op, *inout_position, PAGE, &page->ids, &page->count));
	*inout_position = page->count ? ID_SLICE(page->ids[page->count - 1]) : SLICE_NONE;
	return page->pass == PASS_COUNT ? NULL : move_page(op, run, page);
}

/* The cursor has a digest of the stores' names, the pass, and the position within the pass. Release
 * 0.6.0 has no proof, and would release the fallback on reaching that pass. So the digest of 0.6.0
 * is accepted but never written, and a node of that release refuses this cursor. */
struct error *task_move_content_step(struct op *op, struct task_run *run, bool *ret_more)
{
	const uint64_t begun_ns = clock_monotonic_ns();
	uint8_t former_digest[SHA256_SIZE], digest[SHA256_SIZE];
	const struct slice former = slice_of(former_digest, SHA256_SIZE);
	const struct slice stores = slice_of(digest, SHA256_SIZE);
	sha256_of(move.announced, former_digest);
	sha256_of(former, digest);

	struct reader cursor = reader_of(buf_as_slice(&run->cursor));
	const struct slice saved = run->cursor.len ? reader_bytes(&cursor, SHA256_SIZE) : stores;
	if (!slice_equal(saved, stores) && !slice_equal(saved, former))
		return op_fail(
			op, ERR_INVALID, "the content stores have changed; start the move again");

	struct page page = {.engine = mail_store_engine(run->store),
		.pass = reader_u8(&cursor),
		.removes = run->kind->parts & MOVE_CONTENT_REMOVES};
	TRY(require_ready(op, &page));
	*ret_more = page.pass < PASS_END;
	if (page.removes || !*ret_more)
		TRY(require_two_places(op));
	if (!*ret_more)
		return release(op, run, page.engine);
	if (page.removes)
		TRY(await_right_to_remove(op, run));

	struct slice position = cursor.rest;
	arena_init(&page.losses_arena);
	struct error *err = take_page(op, run, &page, &position);
	err = err ? err : keep_pace(op, run, page.pass == PASS_COPY ? page.count : 1);
	if (!err) {
		count_page(run, &page, clock_monotonic_ns() - begun_ns);
		task_set_cursor(run, stores);
		buf_u8(&run->cursor, page.pass + !position.len);
		buf_append(&run->cursor, position);
	}
	arena_done(&page.losses_arena);
	return err;
}
