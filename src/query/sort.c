/* Reads the sort keys of a query's result and puts it in order. */

#include "query/sort.h"

#include <stdlib.h>

#include "base/clock.h"

#define PAGE_SIZE 200
/* What messages are sorted by is kept in memory meanwhile. */
#define SORTED_MOST 200000
#define KEPT_BYTES_MOST MIB(256)

/* ---- What is known of the messages ---- */

static uint64_t bytes_of(const struct sort_keys *keys)
{
	uint64_t bytes = keys->message_id.len + keys->reference_count * sizeof(struct slice);
	for (int key = 0; key < SORT_KEY_COUNT; key++)
		bytes += keys->texts[key].len;
	for (size_t i = 0; i < keys->reference_count; i++)
		bytes += keys->references[i].len;
	return bytes;
}

static struct error *add_item(
	struct op *op, struct sorting *sorting, uint32_t uid, const struct sort_keys *keys)
{
	sorting->items[sorting->count++] = (struct sort_item){
		.uid = uid, .number = uid, .score = query_score(sorting->run, uid), .keys = *keys};
	sorting->kept_bytes += bytes_of(keys);
	if (sorting->kept_bytes > KEPT_BYTES_MOST)
		return op_fail(op, ERR_LIMIT, "Too much text to sort");
	return NULL;
}

/* Of those whose keys are not in memory. */
static struct error *read_items(
	struct op *op, struct sorting *sorting, unsigned wanted, const struct uid_set *uids)
{
	const struct query_scope *scope = &sorting->run->query.scope;
	struct message *rows;
	size_t count;
	if (uid_set_is_empty(uids))
		return NULL;
	TRY(mailbox_messages(
		op, scope->store, scope->account, scope->mailbox, uids, &rows, &count));
	for (size_t i = 0; i < count; i++) {
		struct sort_keys keys;
		TRY(sort_keys_read(op, scope, &rows[i], wanted, &keys));
		TRY(add_item(op, sorting, rows[i].uid, &keys));
	}
	return NULL;
}

/* The next page of what was found; *ret_more is false behind the last. */
static struct error *take_page(
	struct op *op, struct sorting *sorting, const struct query_pace *pace, bool *ret_more)
{
	struct uid_set unknown;
	size_t asked = 0;
	uint32_t uid;
	unsigned wanted = sort_keys_wanted(sorting->order);
	unsigned all = wanted; /* with what some are known by already */
	uid_set_init(&unknown, &op->arena);
	for (; asked < PAGE_SIZE && uid_cursor_next(sorting->run->result, &sorting->cursor, &uid);
		asked++) {
		struct sort_keys keys;
		if (sort_keys_find(
			    &op->arena, sorting->run->query.scope.mailbox, uid, wanted, &keys)) {
			TRY(add_item(op, sorting, uid, &keys));
			continue;
		}
		all |= keys.known;
		uid_set_add(&unknown, uid);
	}
	*ret_more = asked == PAGE_SIZE;
	TRY(read_items(op, sorting, all, &unknown));
	return pace->check(op, pace);
}

static struct error *take_items(
	struct op *op, struct sorting *sorting, const struct query_pace *pace, bool *ret_more)
{

	if (!sorting->items) {
		uint64_t found = uid_set_size(sorting->run->result);
		if (found > SORTED_MOST)
			return op_fail(op, ERR_LIMIT, "Too many messages to sort");
		sorting->items = ARENA_ARRAY(&op->arena, struct sort_item, found + 1);
	}
	do {
		TRY(take_page(op, sorting, pace, ret_more));
	} while (*ret_more && !pace->ends_step(pace));
	return NULL;
}

/* ---- Ordering ---- */

static int compare_numbers(uint64_t a, uint64_t b)
{
	return (a > b) - (a < b);
}

static int compare_by(enum sort_key key, const struct sort_item *a, const struct sort_item *b)
{
	if (key == SORT_ARRIVAL)
		return compare_numbers(
			a->keys.arrival_us / US_PER_S, b->keys.arrival_us / US_PER_S);
	if (key == SORT_SIZE)
		return compare_numbers(a->keys.size, b->keys.size);
	/* The highest comes first (RFC 6203 6). */
	if (key == SORT_RELEVANCY)
		return compare_numbers(b->score, a->score);
	if (key == SORT_DATE)
		return (a->keys.sent_at > b->keys.sent_at) - (a->keys.sent_at < b->keys.sent_at);
	return slice_compare(a->keys.texts[key], b->keys.texts[key]);
}

/* Whatever the keys leave open is in the order of sequence numbers (RFC 5256 3). */
static int compare_items(const void *a, const void *b, void *context)
{
	const struct sort_order *request = context;
	const struct sort_item *x = a;
	const struct sort_item *y = b;
	for (size_t i = 0; i < request->key_count; i++) {
		int order = compare_by(request->keys[i].key, x, y);
		if (order)
			return request->keys[i].is_reverse ? -order : order;
	}
	return compare_numbers(x->uid, y->uid);
}

struct error *sorting_step(
	struct op *op, struct sorting *sorting, const struct query_pace *pace, bool *ret_more)
{
	struct sort_order order = *sorting->order;
	TRY(take_items(op, sorting, pace, ret_more));
	if (!*ret_more)
		qsort_r(sorting->items, sorting->count, sizeof(struct sort_item), compare_items,
			&order);
	return NULL;
}

const struct thread_node *sorting_threads(struct arena *arena, const struct sorting *sorting)
{
	struct thread_message *messages =
		ARENA_ARRAY(arena, struct thread_message, sorting->count + 1);
	for (size_t i = 0; i < sorting->count; i++)
		messages[i] = (struct thread_message){.number = sorting->items[i].number,
			.sent_at = sorting->items[i].keys.sent_at,
			.subject = sorting->items[i].keys.texts[SORT_SUBJECT],
			.is_reply = sorting->items[i].keys.is_reply,
			.message_id = sorting->items[i].keys.message_id,
			.references = sorting->items[i].keys.references,
			.reference_count = sorting->items[i].keys.reference_count};
	return sorting->order->algorithm == THREAD_REFERENCES
		       ? thread_by_references(arena, messages, sorting->count)
		       : thread_by_subject(arena, messages, sorting->count);
}
