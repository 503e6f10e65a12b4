/* A read finds the cursor through a thread-local pointer, so the code between the loop and the read
 * needs no parameter for it. When a read goes past the current window, the next window of messages
 * is fetched concurrently. A window is bounded by a count, by a shared memory budget and, if it
 * goes into the cache, by a fraction of the cache's size. Reading ahead never fails a read: after
 * an error, the ordinary read runs and reports its own result. */

#include "mail/store/content/read_ahead.h"

#include "node/ahead.h"
#include "mail/store/internal.h"
#include "storage/blob/blob_cache.h"
#include "storage/blob/blob_verified.h"

#define WINDOW_ITEMS ((size_t)100)
/* The memory that is reserved for reading the start of a message. Small stored content is read
 * whole, in order to verify it. */
#define START_COST KIB(256)
/* Reading ahead begins after this many consecutive messages. With fewer, a person may just be
 * opening the next message rather than downloading the mailbox. */
#define RUN_MIN 4
#define PIECES_MIN 3

struct ahead_item {
	struct blob_id blob;
	uint64_t size; /* an upper bound */
	uint32_t uid;
	bool is_whole;
	bool is_kept;
	struct buf bytes; /* on the heap */
};

/* The items of a window that must come from the store. */
struct window {
	struct read_ahead *ahead;
	struct ahead_item *whole[WINDOW_ITEMS], *starts[WINDOW_ITEMS];
	size_t whole_count, start_count;
};

static _Thread_local struct read_ahead *current;

static void release_window(struct read_ahead *ahead)
{
	for (; ahead->from < ahead->to; ahead->from++)
		buf_done(&ahead->items[ahead->from].bytes);
	ahead_release(ahead->reserved);
	ahead->reserved = 0;
}

void read_ahead_begin(struct read_ahead *ahead, struct mail_store *store, unsigned mode)
{
	*ahead = (struct read_ahead){.store = store, .mode = mode, .outer = current};
	if (store->blobs->ahead_width)
		current = ahead;
}

void read_ahead_end(struct read_ahead *ahead)
{
	release_window(ahead);
	arena_done(&ahead->arena);
	current = ahead->outer;
}

void read_ahead_add(struct read_ahead *ahead, const struct message *messages, size_t count)
{
	const uint64_t largest =
		ahead->mode == AHEAD_FOR_JOB ? AHEAD_MESSAGE_MAX : BLOB_CACHE_ENTRY_MAX;
	for (size_t i = 0; ahead->store->blobs->ahead_width && i < count; i++) {
		const struct message *message = &messages[i];
		const bool is_whole = message->size <= largest;
		if (!blob_is_inline(message->blob_id) && (is_whole || ahead->mode & AHEAD_STARTS))
			*ARENA_PUSH(&ahead->arena, ahead->items, ahead->count) =
				(struct ahead_item){.blob = message->blob_id,
					.size = is_whole ? message->size : BLOB_CACHE_START,
					.uid = message->uid,
					.is_whole = is_whole,
					.bytes = buf_heap()};
	}
}

/* Returns `to` if no item of the range has the blob. */
static size_t find_item(const struct read_ahead *ahead, size_t from, size_t to, struct blob_id blob)
{
	while (from < to && !ID_EQUAL(ahead->items[from].blob, blob))
		from++;
	return from;
}

/* ---- Reading a window ---- */

/* Should this item be read ahead? An operation that bypasses the cache must not fill it, and
 * verifies only whole content, so it reads ahead only whole items that stay in the cursor. */
static bool is_wanted(struct op *op, const struct read_ahead *ahead, const struct ahead_item *item)
{
	if (op->bypasses_cache)
		return item->is_whole && ahead->mode & AHEAD_FOR_JOB;
	return item->size > BLOB_CACHE_ENTRY_MAX ||
	       !blob_cache_has(ahead->store->blobs, op, item->blob);
}

static void choose_items(struct op *op, struct window *window)
{
	struct read_ahead *ahead = window->ahead;
	/* A window uses at most an eighth of the cache, because more could be evicted before it is
	 * read. */
	uint64_t room =
		ahead->mode & AHEAD_FOR_JOB ? UINT64_MAX : blob_cache_size(ahead->store->blobs) / 8;

	for (; ahead->to < MIN_OF(ahead->count, ahead->from + WINDOW_ITEMS); ahead->to++) {
		struct ahead_item *item = &ahead->items[ahead->to];
		if (is_wanted(op, ahead, item) &&
			find_item(ahead, ahead->from, ahead->to, item->blob) == ahead->to) {
			if (item->size > room ||
				!ahead_reserve(&ahead->reserved,
					item->is_whole ? AHEAD_COST(item->size) : START_COST))
				return;
			room -= item->size;
			*(item->is_whole ? &window->whole[window->whole_count++]
					 : &window->starts[window->start_count++]) = item;
		}
		ahead->last_uid = MAX_OF(ahead->last_uid, item->uid);
	}
}

/* Missing or damaged content is no failure here, because the ordinary read handles it. */
static struct error *keep(
	const struct read_ahead *ahead, struct ahead_item *item, const struct blob_part *part)
{
	if (part->err)
		return error_is_outage(part->err) ? part->err : NULL;

	item->is_kept = ahead->mode & AHEAD_FOR_JOB;
	if (item->is_kept)
		buf_append(&item->bytes, part->bytes);
	else
		blob_cache_keep(ahead->store->blobs, part);
	return NULL;
}

static struct error *read_start(struct op *op, void *context, size_t index)
{
	const struct window *window = context;
	struct blob_part part = {.id = window->starts[index]->blob, .length = BLOB_CACHE_START};
	blob_read_many(blob_cache_below(window->ahead->store->blobs), op, &part, 1);
	return keep(window->ahead, window->starts[index], &part);
}

/* The stores themselves read whole blobs concurrently. Verifying the start of a blob takes several
 * dependent steps, so each such read needs a thread. */
static struct error *read_window(struct op *op, struct window *window)
{
	struct blob_store *blobs = window->ahead->store->blobs;
	struct blob_part parts[WINDOW_ITEMS];
	struct error *failure = NULL;
	for (size_t i = 0; i < window->whole_count; i++)
		parts[i] = (struct blob_part){.id = window->whole[i]->blob, .length = UINT64_MAX};
	/* Concurrent requests are limited only for content outside the engine, because an object
	 * store needs a connection for each. The database has its own limit. */
	const size_t wanted =
		blobs->is_outside_engine ? MIN_OF(window->whole_count, blobs->ahead_width) : 0;
	const size_t taken = ahead_take_requests(wanted);
	if (taken < wanted)
		window->whole_count = taken;
	if (window->whole_count)
		blob_read_many(blob_cache_below(blobs), op, parts, window->whole_count);
	ahead_end_requests(taken);

	for (size_t i = 0; i < window->whole_count; i++) {
		struct error *err = keep(window->ahead, window->whole[i], &parts[i]);
		failure = err ? err : failure;
	}
	TRY(failure);
	return ahead_each(op, blobs->ahead_width, window->start_count, read_start, window);
}

static void move_window(struct op *op, struct read_ahead *ahead, size_t first)
{
	struct window window = {ahead};
	release_window(ahead);
	ahead->from = ahead->to = first;
	ahead->is_from_store = op->bypasses_cache;
	choose_items(op, &window);
	if (window.whole_count + window.start_count < 2)
		return;

	const struct arena_mark mark = arena_mark(&op->arena);
	const uint64_t deadline_ns = ahead_shorten_deadline(op);
	const struct error *err = read_window(op, &window);
	op->deadline_ns = deadline_ns;
	/* After a failure or throttling, this cursor stops reading ahead, and the rest is read one
	 * by one. */
	if (err) {
		ahead_report_failure(op, err);
		ahead->count = ahead->to;
	}
	arena_release(&op->arena, mark);
}

/* Reads the piece and what follows it into the cache, in one request. After a failure, the rest of
 * the run is read piece by piece, so that damage further on fails only its own piece. */
static void read_blocks(struct op *op, struct read_ahead *ahead, const struct blob_part *piece)
{
	struct blob_store *blobs = ahead->store->blobs;
	struct blob_part window = {.id = piece->id,
		.offset = piece->offset / BLOB_BLOCK * BLOB_BLOCK,
		.length = MIN_OF(AHEAD_MESSAGE_MAX, blob_cache_size(blobs) / 8)};
	uint64_t reserved = 0;
	/* The window begins up to a block before the piece, and saves a request only if it also
	 * holds the next piece. */
	if (op->may_not_wait || window.length < 2 * piece->length + BLOB_BLOCK ||
		!ahead_reserve(&reserved, AHEAD_COST(window.length)))
		return;

	const struct arena_mark mark = arena_mark(&op->arena);
	const uint64_t deadline_ns = ahead_shorten_deadline(op);
	blob_read_many(blob_cache_below(blobs), op, &window, 1);
	op->deadline_ns = deadline_ns;
	ahead->pieces->has_failed_window = window.err != NULL;
	if (!window.err)
		blob_cache_keep_blocks(blobs, op, &window);
	else if (error_is_outage(window.err))
		ahead_report_failure(op, window.err);
	arena_release(&op->arena, mark);
	ahead_release(reserved);
}

/* ---- Serving a read ---- */

/* Serves a piece from the cached blocks, and reads them from the store first if they are missing.
 * Returns false for a piece that is left to the ordinary read, such as the start of the content. */
static bool serve_piece(struct op *op, struct read_ahead *ahead, struct blob_part *piece)
{
	struct blob_store *blobs = ahead->store->blobs;
	if (!ahead->pieces || ahead->pieces->has_failed_window || op->bypasses_cache ||
		piece->length > AHEAD_MESSAGE_MAX ||
		blob_cache_start_covers(piece->offset, piece->length))
		return false;
	if (blob_cache_find_blocks(blobs, op, piece))
		return true;
	read_blocks(op, ahead, piece);
	return blob_cache_find_blocks(blobs, op, piece);
}

static const struct ahead_item *find_kept(
	struct op *op, struct read_ahead *ahead, struct blob_id blob)
{
	const size_t at = find_item(ahead, ahead->from, ahead->count, blob);
	if (at == ahead->count)
		return NULL;
	if (at >= ahead->to && !op->may_not_wait && is_wanted(op, ahead, &ahead->items[at]))
		move_window(op, ahead, at);
	return ahead->items[at].is_kept && (ahead->is_from_store || !op->bypasses_cache)
		       ? &ahead->items[at]
		       : NULL;
}

struct error *read_ahead_read(struct op *op, struct mail_store *store, struct blob_id blob,
	uint64_t offset, uint64_t length, struct slice *ret_bytes)
{
	struct read_ahead *ahead = current && current->store == store ? current : NULL;
	struct blob_part piece = {.id = blob, .offset = offset, .length = length};
	if (ahead && serve_piece(op, ahead, &piece)) {
		*ret_bytes = piece.bytes;
		return NULL;
	}

	const struct ahead_item *item = ahead ? find_kept(op, ahead, blob) : NULL;
	if (!item || !(item->is_whole || blob_cache_start_covers(offset, length)))
		return blob_read(store->blobs, op, blob, offset, length, ret_bytes);

	*ret_bytes = arena_dup(
		&op->arena, slice_range(slice_from(buf_as_slice(&item->bytes), offset), 0, length));
	return NULL;
}

/* ---- Runs ---- */

size_t reading_run_note(const struct op *op, const struct mail_store *store,
	struct reading_run *run, uint32_t position, uint32_t uid)
{
	if (position - run->position > 1)
		*run = (struct reading_run){0};
	run->length += !run->length || position != run->position;
	run->position = position;

	if (run->length < RUN_MIN || uid <= run->last_uid || op->may_not_wait ||
		!blob_cache_size(store->blobs))
		return 0;
	return MIN_OF(MIN_OF(run->length, store->blobs->ahead_width), WINDOW_ITEMS);
}

void reading_run_fetch(struct op *op, struct mail_store *store, struct reading_run *run,
	const struct message *messages, size_t count, unsigned mode)
{
	READ_AHEAD(ahead, store, mode);
	read_ahead_add(&ahead, messages, count);
	move_window(op, &ahead, 0);
	run->last_uid = count && ahead.to == ahead.count ? messages[count - 1].uid : ahead.last_uid;
}

void reading_run_follow(struct op *op, struct mail_store *store, struct reading_run *run,
	struct account_id account, const struct snapshot *snapshot, uint32_t uid, unsigned mode)
{
	const uint32_t first = snapshot_lower_bound(snapshot, uid);
	size_t count = reading_run_note(op, store, run, first, uid);
	if (!count)
		return;

	struct uid_set uids = {.arena = &op->arena};
	struct message *messages;
	for (uint32_t at = first; at < snapshot_count(snapshot) && at - first < count; at++)
		uid_set_add(&uids, snapshot_at(snapshot, at).uid);
	const struct error *err =
		mailbox_known_messages(op, store, account, snapshot, &uids, &messages, &count);
	if (err)
		ahead_report_failure(op, err);
	else
		reading_run_fetch(op, store, run, messages, count, mode);
}

void reading_run_note_piece(struct reading_run *run, struct read_ahead *ahead,
	const struct message *message, uint64_t offset, uint64_t length)
{
	/* A command that had to wait for the store is repeated, and records the same piece
	 * again. */
	if (message->uid != run->piece_uid ||
		(offset != run->piece_end && offset + length != run->piece_end)) {
		run->piece_count = 0;
		run->has_failed_window = false;
	}
	if (!run->piece_count || offset == run->piece_end)
		run->piece_count++;
	run->piece_uid = message->uid;
	run->piece_end = offset + length;

	if (run->piece_count >= PIECES_MIN && message->size > BLOB_CACHE_ENTRY_MAX &&
		blob_cache_size(ahead->store->blobs))
		ahead->pieces = run;
}
