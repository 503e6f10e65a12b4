/* Reads the sort keys of a query's result and puts it in order. Only a compact item or thread node
 * is kept of each message. */

#include "search/query/sort.h"

#include <stdlib.h>

#include "base/clock.h"
#include "search/query/sort_blocks.h"

#define KEPT_BYTES_MAX MIB(512)

/* ---- Keeping the keys ---- */

/* A zero byte ends the text, so that it sorts before any longer one. The bytes 0 and 1 are escaped.
 */
static void write_text(struct buf *out, struct slice text)
{
	size_t plain = 0;
	for (size_t i = 0; i < text.len; i++) {
		const uint8_t byte = (uint8_t)AT(text, i);
		if (byte > 1)
			continue;
		buf_append(out, slice_range(text, plain, i));
		buf_u8(out, 1);
		buf_u8(out, byte);
		plain = i + 1;
	}
	buf_append(out, slice_from(text, plain));
	buf_u8(out, 0);
}

static void write_key(
	struct buf *out, enum sort_key key, const struct sort_keys *keys, unsigned score)
{
	if (key == SORT_ARRIVAL)
		buf_u64(out, keys->arrival_us / US_PER_S);
	else if (key == SORT_SIZE)
		buf_u64(out, keys->size);
	else if (key == SORT_RELEVANCY)
		buf_u32(out, ~score); /* the highest comes first (RFC 6203 6) */
	else if (key == SORT_DATE)
		buf_u64(out, (uint64_t)keys->sent_at ^ UINT64_C(1) << 63);
	else
		write_text(out, keys->texts[key]);
}

static void add_item(struct op *op, struct sorting *sorting, struct arena *scratch,
	struct sort_item item, const struct sort_keys *keys)
{
	const struct sort_order *order = sorting->order;
	struct buf key = buf_in(scratch);
	item.score = query_score(sorting->run, item.uid);
	for (size_t i = 0; i < order->key_count; i++) {
		size_t at = key.len;
		write_key(&key, order->keys[i].key, keys, item.score);
		for (; order->keys[i].is_reverse && at < key.len; at++)
			AT(key, at) = (char)~AT(key, at);
	}
	item.key = arena_dup(&op->arena, buf_as_slice(&key)).ptr;
	item.key_length = (uint32_t)key.len;
	sorting->items[sorting->count] = item;
	sorting->kept_bytes += key.len;
}

static void add_to_threads(struct sorting *sorting, uint32_t number, const struct sort_keys *keys)
{
	const struct thread_message message = {.number = number,
		.sent_at = keys->sent_at,
		.subject = keys->texts[SORT_SUBJECT],
		.is_reply = keys->is_reply,
		.message_id = keys->message_id,
		.references = keys->references,
		.reference_count = keys->reference_count};
	threading_add(sorting->threading, &message);
	sorting->kept_bytes = threading_bytes(sorting->threading);
}

static struct error *check_size(struct op *op, const struct sorting *sorting)
{
	return sorting->kept_bytes > KEPT_BYTES_MAX
		       ? op_fail(op, ERR_LIMIT, "Too many messages or too much text to sort")
		       : NULL;
}

static struct error *keep_page(struct op *op, struct sorting *sorting, const struct uid_set *uids,
	const struct sort_block_keys *block, struct arena *scratch)
{
	struct uid_cursor cursor = {0};
	for (uint32_t uid; uid_cursor_next(uids, &cursor, &uid);) {
		const struct slice encoded = block->of[uid % SORT_BLOCK_UIDS];
		struct sort_item item = {.uid = uid, .number = uid};
		struct sort_keys keys;
		if (!encoded.len)
			continue;
		if (!sort_keys_decode(scratch, encoded, &keys))
			return op_fail(op, ERR_INTERNAL, "the keys of a message cannot be decoded");
		if (sorting->numbering)
			item.number = snapshot_lower_bound(sorting->numbering, uid) + 1;
		if (sorting->threading)
			add_to_threads(sorting, item.number, &keys);
		else
			add_item(op, sorting, scratch, item, &keys);
		sorting->count++;
		TRY(check_size(op, sorting));
	}
	return NULL;
}

/* Reads the sort keys of the next block of matching messages. *ret_more is false after the last
 * block. */
static struct error *take_page(struct op *op, struct sorting *sorting, bool *ret_more)
{
	const struct query_run *run = sorting->run;
	struct arena scratch = {0};
	struct uid_set uids = {.arena = &scratch};
	struct uid_cursor ahead = sorting->cursor;
	struct sort_block_keys block;
	for (uint32_t uid; (*ret_more = uid_cursor_next(run->result, &ahead, &uid));
		sorting->cursor = ahead) {
		if (uids.count && uid / SORT_BLOCK_UIDS != uids.ranges[0].first / SORT_BLOCK_UIDS)
			break;
		uid_set_add(&uids, uid);
	}
	if (uid_set_is_empty(&uids))
		return NULL;
	struct arena_mark mark = arena_mark(&op->arena);
	struct error *err = op_release(op, mark,
		sort_block_read(op, &run->query.scope, run->uidvalidity,
			sort_keys_wanted(sorting->order), &uids, &scratch, &block));
	if (!err)
		err = keep_page(op, sorting, &uids, &block, &scratch);
	arena_done(&scratch);
	return err;
}

/* ---- Ordering ---- */

/* Ties are broken by sequence number (RFC 5256 3), which follows UID order. */
static int compare_items(const void *a, const void *b)
{
	const struct sort_item *x = a;
	const struct sort_item *y = b;
	int order = slice_compare(slice_of(x->key, x->key_length), slice_of(y->key, y->key_length));
	return order ? order : (x->uid > y->uid) - (x->uid < y->uid);
}

static struct error *begin(struct op *op, struct sorting *sorting)
{
	const uint64_t found = uid_set_size(sorting->run->result);
	if (sorting->order->is_thread) {
		sorting->threading = threading_new(&op->arena, sorting->order->algorithm);
		return NULL;
	}
	sorting->kept_bytes = found * sizeof(struct sort_item);
	TRY(check_size(op, sorting));
	sorting->items = ARENA_ARRAY(&op->arena, struct sort_item, found + 1);
	return NULL;
}

struct error *sorting_step(
	struct op *op, struct sorting *sorting, const struct query_pace *pace, bool *ret_more)
{
	if (!sorting->items && !sorting->threading)
		TRY(begin(op, sorting));
	do {
		TRY(take_page(op, sorting, ret_more));
		TRY(pace->check(op, pace));
	} while (*ret_more && !pace->ends_step(pace));
	if (*ret_more)
		return NULL;
	if (sorting->threading)
		sorting->threads = threading_finish(sorting->threading);
	else if (sorting->items)
		qsort(sorting->items, sorting->count, sizeof(struct sort_item), compare_items);
	return NULL;
}
