/* Sorts Emails, with the keys that IMAP's SORT reads and caches. */

#include "front/jmap/mail/email_sort.h"

#include "base/clock.h"
#include "base/sort.h"
#include "front/jmap/mail/methods.h"
#include "search/query/sort_blocks.h"

/* Longer texts are compared by this many leading bytes, which bounds the memory for each Email. */
#define TEXT_KEY_MAX 200

/* The properties are in the order of JMAP_EMAIL_SORTS. */
enum { RECEIVED_AT, SIZE, FROM, TO, SUBJECT, SENT_AT, HAS_KEYWORD, ALL_IN_THREAD, SOME_IN_THREAD };

static const enum sort_key stored_keys[] = {[FROM] = SORT_DISPLAYFROM,
	[TO] = SORT_DISPLAYTO,
	[SUBJECT] = SORT_SUBJECT,
	[SENT_AT] = SORT_DATE};

static size_t property_named(const char *name)
{
	struct slice rest = SLICE(JMAP_EMAIL_SORTS), listed;
	size_t property = 0;
	while (slice_split(&rest, ' ', &listed) && !slice_equal(listed, slice_from_cstr(name)))
		property++;
	return property;
}

struct error *email_sort_read(struct jmap_call *call, struct email_sort *ret_sort)
{
	struct jmap_sort given;
	TRY(jmap_sort_read(call, JMAP_EMAIL_SORTS, &given));
	*ret_sort = (struct email_sort){.count = given.count};
	for (size_t i = 0; i < given.count; i++) {
		struct email_comparator *item = &ret_sort->items[i];
		const struct slice keyword =
			json_slice(json_object_get(given.items[i].object, "keyword"));
		item->property = property_named(given.items[i].property);
		item->is_ascending = given.items[i].is_ascending;
		ret_sort->looks_at_threads |= item->property >= ALL_IN_THREAD;
		if (item->property >= HAS_KEYWORD && !jmap_keyword_parse(keyword, &item->keyword))
			return jmap_fail(call, "invalidArguments",
				"Sorting by %s requires a valid keyword", given.items[i].property);
	}
	ret_sort->is_by_date = given.count <= 1 && ret_sort->items[0].property == RECEIVED_AT;
	ret_sort->is_ascending = ret_sort->items[0].is_ascending;
	return NULL;
}

/* Appends bytes that compare as the property does. */
static void add_key(struct buf *key, struct email_filter *filter,
	const struct email_comparator *item, const struct catalog_message *message,
	const struct sort_keys *stored)
{
	const size_t property = item->property;
	if (property == RECEIVED_AT) {
		buf_u64(key, message->date_us / US_PER_S);
	} else if (property == SIZE) {
		buf_u64(key, message->size);
	} else if (property == SENT_AT) {
		buf_u64(key, (uint64_t)stored->sent_at ^ UINT64_C(1) << 63);
	} else if (property == HAS_KEYWORD) {
		buf_u8(key, jmap_has_keyword(message, item->keyword));
	} else if (property >= ALL_IN_THREAD) {
		buf_u8(key, email_thread_has_keyword(filter, message->thread, &item->keyword,
				    property == SOME_IN_THREAD));
	} else {
		buf_append(key, slice_range(stored->texts[stored_keys[property]], 0, TEXT_KEY_MAX));
		buf_u8(key, 0);
	}
}

/* A visible copy of a message, and the message's position in the unsorted result. */
struct located {
	const struct catalog_copy *copy;
	uint32_t position;
};

struct keying {
	const struct email_sort *sort;
	struct email_filter *filter;
	unsigned wanted;    /* SORT_KNOWS bits of the keys that the catalog lacks */
	struct buf *bytes;  /* all keys, one after another */
	struct slice *keys; /* only their lengths are set, because `bytes` may still move */
	size_t count;
};

/* Each key is followed by the message's position, which breaks ties. */
static void add_message(struct keying *k, const struct located *one, const struct sort_keys *stored)
{
	const size_t start = k->bytes->len;
	for (size_t i = 0; i < k->sort->count; i++) {
		size_t at = k->bytes->len;
		add_key(k->bytes, k->filter, &k->sort->items[i], one->copy->message, stored);
		for (; !k->sort->items[i].is_ascending && at < k->bytes->len; at++)
			AT(*k->bytes, at) = (char)~AT(*k->bytes, at);
	}
	buf_u32(k->bytes, one->position);
	k->keys[k->count++].len = k->bytes->len - start;
}

static int compare_locations(const void *left, const void *right)
{
	const struct catalog_copy *a = ((const struct located *)left)->copy;
	const struct catalog_copy *b = ((const struct located *)right)->copy;
	return a->folder != b->folder ? sort_by_uuid(&a->folder->id, &b->folder->id)
				      : (a->uid > b->uid) - (a->uid < b->uid);
}

static bool share_block(const struct catalog_copy *a, const struct catalog_copy *b)
{
	return a->folder == b->folder && a->uid / SORT_BLOCK_UIDS == b->uid / SORT_BLOCK_UIDS;
}

/* The catalog may be older than the rows. A message that has left its folder since then is not in
 * the block, and its keys come from its summary. */
static struct error *add_block(
	struct keying *k, const struct located *first, size_t count, struct arena *scratch)
{
	struct op *op = k->filter->call->op;
	const struct catalog_folder *folder = first->copy->folder;
	const struct query_scope scope = email_query_scope(k->filter->call, folder);
	struct uid_set uids = {.arena = scratch};
	struct sort_block_keys block = {0};
	if (!op_time_left_ns(op))
		return op_fail(op, ERR_TIMEOUT, "the query took too long");
	for (size_t i = 0; i < count; i++)
		uid_set_add(&uids, first[i].copy->uid);
	struct error *err =
		sort_block_read(op, &scope, folder->uidvalidity, k->wanted, &uids, scratch, &block);
	if (err && err->kind != ERR_NOT_FOUND)
		return err;
	for (const struct located *one = first; one < first + count; one++) {
		struct slice encoded = block.of[one->copy->uid % SORT_BLOCK_UIDS];
		struct sort_keys stored;
		if (!encoded.len) {
			const struct message row = catalog_row(one->copy->message);
			struct buf made = buf_in(scratch);
			bool is_current;
			TRY(sort_keys_make(op, &scope, &row, k->wanted, &made, &is_current));
			encoded = buf_as_slice(&made);
		}
		if (!sort_keys_decode(scratch, encoded, &stored))
			return op_fail(op, ERR_INTERNAL, "the keys of a message cannot be decoded");
		add_message(k, one, &stored);
	}
	return NULL;
}

static struct error *add_blocks(struct keying *k, struct located *all, size_t count)
{
	struct op *op = k->filter->call->op;
	qsort(all, count, sizeof(*all), compare_locations);
	for (size_t first = 0, end = 0; first < count; first = end) {
		while (end < count && share_block(all[first].copy, all[end].copy))
			end++;
		struct arena scratch = {0};
		struct arena_mark mark = arena_mark(&op->arena);
		struct error *err = add_block(k, all + first, end - first, &scratch);
		arena_done(&scratch);
		TRY(op_release(op, mark, err));
	}
	return NULL;
}

static struct error *make_keys(
	struct keying *k, const struct catalog_message **messages, size_t count)
{
	struct located *all = ARENA_ARRAY(&k->filter->call->op->arena, struct located, count + 1);
	for (size_t i = 0; i < k->sort->count; i++)
		if (k->sort->items[i].property >= FROM && k->sort->items[i].property <= SENT_AT)
			k->wanted |= SORT_KNOWS(stored_keys[k->sort->items[i].property]);
	for (size_t i = 0; i < count; i++)
		all[i] = (struct located){catalog_visible(messages[i]->copies), (uint32_t)i};
	if (k->wanted)
		TRY(add_blocks(k, all, count));
	for (size_t i = 0; i < count && !k->wanted; i++)
		add_message(k, &all[i], &(struct sort_keys){0});
	for (size_t i = 0; i < count; i++)
		k->keys[i].ptr = i ? slice_end(k->keys[i - 1]) : k->bytes->ptr;
	return NULL;
}

struct error *email_sort_apply(const struct email_sort *sort, struct email_filter *filter,
	const struct catalog_message **messages, size_t count)
{
	struct arena *arena = &filter->call->op->arena;
	struct slice *keys = ARENA_ARRAY(arena, struct slice, count + 1);
	const struct catalog_message **unsorted = arena_alloc(arena, (count + 1) * sizeof(void *));
	__attribute__((cleanup(buf_done))) struct buf bytes = buf_heap();
	TRY(make_keys(
		&(struct keying){sort, filter, .bytes = &bytes, .keys = keys}, messages, count));
	qsort(keys, count, sizeof(*keys), sort_by_slice);
	for (size_t i = 0; i < count; i++)
		unsorted[i] = messages[i];
	for (size_t i = 0; i < count; i++) {
		struct reader position =
			reader_of(slice_from(keys[i], keys[i].len - sizeof(uint32_t)));
		messages[i] = unsorted[reader_u32(&position)];
	}
	return NULL;
}
