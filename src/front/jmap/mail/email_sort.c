/* Sorts Emails, with the keys that IMAP's SORT reads and caches. */

#include "front/jmap/mail/email_sort.h"

#include "base/clock.h"
#include "base/sort.h"
#include "front/jmap/mail/methods.h"
#include "search/query/sort_keys.h"

/* Longer texts are compared by their beginning, which bounds the memory for each Email. */
#define TEXT_KEY_MAX 200

/* In the order of JMAP_EMAIL_SORTS. */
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

static struct error *read_stored_keys(const struct jmap_call *call,
	const struct catalog_message *message, unsigned wanted, struct sort_keys *ret_keys)
{
	const struct catalog_copy *copy = catalog_visible(message->copies);
	const struct query_scope scope = email_query_scope(call, copy->folder);
	struct message row = catalog_row(message);
	row.uid = copy->uid;
	if (sort_keys_find(&call->op->arena, scope.mailbox, &row, wanted, ret_keys))
		return NULL;
	if (!op_time_left_ns(call->op))
		return op_fail(call->op, ERR_TIMEOUT, "the query took too long");
	return sort_keys_read(call->op, &scope, &row, wanted | ret_keys->known, ret_keys);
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

/* Each key is followed by the message's position, which breaks ties. */
static struct error *make_keys(const struct email_sort *sort, struct email_filter *filter,
	const struct catalog_message **messages, size_t count, struct buf *keys,
	struct slice *ret_keys)
{
	struct arena *arena = &filter->call->op->arena;
	unsigned wanted = 0;
	for (size_t k = 0; k < sort->count; k++)
		if (sort->items[k].property >= FROM && sort->items[k].property <= SENT_AT)
			wanted |= SORT_KNOWS(stored_keys[sort->items[k].property]);
	for (size_t i = 0; i < count; i++) {
		struct arena_mark mark = arena_mark(arena);
		struct sort_keys stored = {0};
		const size_t start = keys->len;
		if (wanted)
			TRY(read_stored_keys(filter->call, messages[i], wanted, &stored));
		for (size_t k = 0; k < sort->count; k++) {
			size_t at = keys->len;
			add_key(keys, filter, &sort->items[k], messages[i], &stored);
			for (; !sort->items[k].is_ascending && at < keys->len; at++)
				AT(*keys, at) = (char)~AT(*keys, at);
		}
		buf_u32(keys, (uint32_t)i);
		ret_keys[i].len = keys->len - start;
		arena_release(arena, mark);
	}
	for (size_t i = 0; i < count; i++)
		ret_keys[i].ptr = i ? slice_end(ret_keys[i - 1]) : keys->ptr;
	return NULL;
}

struct error *email_sort_apply(const struct email_sort *sort, struct email_filter *filter,
	const struct catalog_message **messages, size_t count)
{
	struct arena *arena = &filter->call->op->arena;
	struct slice *keys = ARENA_ARRAY(arena, struct slice, count + 1);
	const struct catalog_message **unsorted = arena_alloc(arena, (count + 1) * sizeof(void *));
	__attribute__((cleanup(buf_done))) struct buf bytes = buf_heap();
	TRY(make_keys(sort, filter, messages, count, &bytes, keys));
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
