/* Stores, lists, counts and redelivers dead letters. */

#include "events/consumer/consumer_private.h"

#include <stdlib.h>

#include "base/log.h"
#include "base/metric.h"
#include "base/sort.h"
#include "storage/engine/rows.h"

METRIC_GAUGE(letters_there, "dead_letters",
	"Dead letters not yet redelivered or deleted, counted every minute");

#define PAGE 500

/* ---- Names ---- */

struct slice letter_name(struct arena *arena, const struct letter *letter)
{
	struct buf name = buf_in(arena);
	buf_printf(&name, SLICE_FMT ":%s:%llu", SLICE_ARG(letter->consumer),
		uuid_text(arena, letter->account.uuid), (unsigned long long)letter->modseq);
	if (letter->kind == DEAD_LETTER_MESSAGE)
		buf_printf(&name, ":%s:%u", uuid_text(arena, letter->mailbox.uuid), letter->uid);
	return buf_as_slice(&name);
}

static bool parse_message(struct slice name, struct letter *letter)
{
	struct slice mailbox;
	letter->kind = DEAD_LETTER_MESSAGE;
	return slice_split(&name, ':', &mailbox) && uuid_parse(mailbox, &letter->mailbox.uuid) &&
	       slice_parse_u32(name, &letter->uid);
}

static bool parse_name(struct slice name, struct letter *ret_letter)
{
	struct letter letter = {0};
	struct slice account, modseq;
	return slice_split(&name, ':', &letter.consumer) && slice_split(&name, ':', &account) &&
	       slice_split(&name, ':', &modseq) && letter.consumer.len &&
	       letter.consumer.len <= CONSUMER_NAME_MAX &&
	       uuid_parse(account, &letter.account.uuid) &&
	       slice_parse_u64(modseq, &letter.modseq) &&
	       (!name.ptr || parse_message(name, &letter)) && (*ret_letter = letter, true);
}

/* ---- One letter ---- */

static struct slice partition_of(struct op *op, const struct letter *letter)
{
	return key_dead_letters(&op->arena, letter->consumer, letter->modseq);
}

static struct slice key_of(struct op *op, const struct letter *letter)
{
	return letter->kind == DEAD_LETTER_MESSAGE
		       ? key_dead_message(&op->arena, letter->account, letter->mailbox, letter->uid)
		       : key_dead_letter(&op->arena, letter->account, letter->modseq);
}

static struct error *write_letter(
	struct op *op, struct consumers *consumers, const struct letter *letter, bool is_delete)
{
	struct mutations list = {.arena = &op->arena};
	struct slice partition = partition_of(op, letter);
	uint64_t version = rows_version_above(letter->version);
	if (is_delete)
		mutations_delete(&list, &dead_letter_table, partition, key_of(op, letter), version);
	else
		mutations_put(&list, &dead_letter_table, partition, key_of(op, letter),
			row_encode_in(&op->arena, &dead_letter_row, &letter->row), version);
	return engine_write(consumers->engine, op, list.items, list.count, DURABLE);
}

static void count_one(struct consumers *consumers, const struct letter *letter, int change)
{
	struct follower *follower = find_follower(consumers, letter->consumer);
	bool is_counted = change > 0 || consumers->letters > 0;
	if (!is_counted)
		return;
	consumers->letters += (uint64_t)(int64_t)change;
	if (follower && (change > 0 || follower->letters > 0))
		follower->letters += (uint64_t)(int64_t)change;
	metric_set(&letters_there, (int64_t)consumers->letters);
}

struct error *letter_put(struct op *op, struct consumers *consumers, const struct letter *letter)
{
	TRY(write_letter(op, consumers, letter, false));
	count_one(consumers, letter, 1);
	return NULL;
}

struct error *letter_delete(struct op *op, struct consumers *consumers, const struct letter *letter)
{
	TRY(write_letter(op, consumers, letter, true));
	count_one(consumers, letter, -1);
	return NULL;
}

static bool read_id(struct reader *key, struct uuid *ret_id)
{
	return uuid_from_slice(reader_bytes(key, sizeof(struct uuid)), ret_id);
}

/* A message's key has no time, and its partition gives only the day, so `modseq` comes from the
 * row. */
static struct error *decode(struct op *op, const struct engine_row *row, struct letter *letter)
{
	struct reader key = reader_of(row->key);
	uint8_t kind = reader_u8(&key);
	bool is_whole = kind <= DEAD_LETTER_MESSAGE && read_id(&key, &letter->account.uuid);
	letter->kind = (enum dead_letter_kind)kind;
	letter->version = row->version;
	if (kind == DEAD_LETTER_MESSAGE) {
		is_whole &= read_id(&key, &letter->mailbox.uuid);
		letter->uid = reader_u32(&key);
	} else {
		letter->modseq = reader_u64(&key);
	}
	if (!is_whole || !reader_is_complete(&key))
		return op_fail(op, ERR_CORRUPT, "a dead letter has an invalid key");
	TRY(row_decode(op, &dead_letter_row, row->value, &letter->row));
	if (kind == DEAD_LETTER_MESSAGE)
		letter->modseq = letter->row.came_us;
	return NULL;
}

struct error *letter_read(struct op *op, struct consumers *consumers, const struct letter *key,
	struct letter *ret_letter)
{
	bool found;
	struct engine_row row;
	struct letter letter = *key;
	TRY(engine_get(consumers->engine, op, &dead_letter_table, partition_of(op, key),
		key_of(op, key), READ_NORMAL, &found, &row));
	if (!found)
		return op_fail(op, ERR_NOT_FOUND, "dead letter not found");
	TRY(decode(op, &row, &letter));
	*ret_letter = letter;
	return NULL;
}

struct error *letter_get(
	struct op *op, struct consumers *consumers, struct slice name, struct letter *ret_letter)
{
	struct letter letter;
	return parse_name(name, &letter) ? letter_read(op, consumers, &letter, ret_letter)
					 : op_fail(op, ERR_NOT_FOUND, "dead letter not found");
}

/* ---- Listing ---- */

/* Lists the partitions, one per day and consumer, oldest day first. */
static struct error *list_partitions(struct op *op, struct consumers *consumers,
	struct slice **ret_partitions, size_t *ret_count)
{
	struct buf all = buf_in(&op->arena);
	struct slice after = SLICE_NONE;
	struct slice *page;
	for (size_t count = 1; count;) {
		TRY(engine_partitions(
			consumers->engine, op, &dead_letter_table, after, PAGE, &page, &count));
		buf_append(&all, slice_of(page, count * sizeof(*page)));
		if (count)
			after = page[count - 1];
	}
	*ret_count = all.len / sizeof(struct slice);
	*ret_partitions = ARENA_ARRAY(&op->arena, struct slice, *ret_count + 1);
	COPY_BYTES(
		*ret_partitions, (*ret_count + 1) * sizeof(**ret_partitions), buf_as_slice(&all));
	qsort(*ret_partitions, *ret_count, sizeof(struct slice), sort_by_slice);
	return NULL;
}

static struct error *scan_after(struct op *op, struct consumers *consumers, struct slice partition,
	struct slice key, struct engine_rows *ret_rows)
{
	/* Appending a zero byte gives the next possible key. */
	struct buf from = buf_in(&op->arena);
	buf_append(&from, key);
	if (key.len)
		buf_u8(&from, 0);
	return engine_scan(consumers->engine, op, &dead_letter_table, partition,
		buf_as_slice(&from), SLICE_NONE, PAGE, false, READ_NORMAL, ret_rows);
}

static bool is_wanted(const struct letter_filter *filter, const struct letter *letter)
{
	struct slice address = letter->row.address;
	struct slice domain = slice_from(address, slice_find_char(address, '@') + 1);
	return (!filter->address.len || slice_equal(filter->address, address)) &&
	       (!filter->domain.len || slice_equal(filter->domain, domain));
}

struct listing {
	const struct letter_filter *filter;
	size_t limit;
	struct letter *letters;
	size_t count;
	bool is_full; /* a further letter matched beyond the limit */
};

static struct error *list_rows(struct op *op, const struct engine_rows *rows, struct slice consumer,
	struct listing *listing)
{
	for (size_t i = 0; i < rows->count && !listing->is_full; i++) {
		struct letter letter = {.consumer = consumer};
		struct error *err = decode(op, &rows->rows[i], &letter);
		if (engine_skip_damaged(op, &dead_letter_table, err))
			continue;
		TRY(err);
		if (!is_wanted(listing->filter, &letter))
			continue;
		listing->is_full = listing->count == listing->limit;
		if (!listing->is_full)
			listing->letters[listing->count++] = letter;
	}
	return NULL;
}

/* Releases a page's memory, and returns a copy of its last key. */
static struct slice release_all_but_key(struct op *op, struct arena_mark mark, struct slice key)
{
	char last[64];
	key = slice_range(key, 0, sizeof(last));
	COPY_BYTES(last, sizeof(last), key);
	arena_release(&op->arena, mark);
	return arena_dup(&op->arena, slice_of(last, key.len));
}

static struct error *list_partition(struct op *op, struct consumers *consumers,
	struct slice partition, struct slice key, struct listing *listing)
{
	struct engine_rows rows = {.count = PAGE};
	struct slice consumer = slice_from(partition, sizeof(uint32_t));
	if (listing->filter->consumer.len && !slice_equal(listing->filter->consumer, consumer))
		return NULL;
	while (rows.count == PAGE && !listing->is_full) {
		struct arena_mark mark = arena_mark(&op->arena);
		size_t before = listing->count;
		TRY(scan_after(op, consumers, partition, key, &rows));
		TRY(list_rows(op, &rows, consumer, listing));
		if (!rows.count)
			return NULL;
		key = rows.rows[rows.count - 1].key;
		if (listing->count == before)
			key = release_all_but_key(op, mark, key);
	}
	return NULL;
}

struct error *letters_list(struct op *op, struct consumers *consumers,
	const struct letter_filter *filter, struct slice after, size_t limit,
	struct letter **ret_letters, size_t *ret_count, bool *ret_more)
{
	struct letter last;
	struct slice *partitions;
	size_t count;
	struct slice begin = SLICE_NONE, key = SLICE_NONE;
	struct listing listing = {.filter = filter,
		.limit = limit,
		.letters = ARENA_ARRAY(&op->arena, struct letter, limit + 1)};
	if (after.len && !parse_name(after, &last))
		return op_fail(op, ERR_INVALID, "invalid dead letter name");
	if (after.len) {
		begin = partition_of(op, &last);
		key = key_of(op, &last);
	}
	TRY(list_partitions(op, consumers, &partitions, &count));
	for (size_t i = 0; i < count && !listing.is_full; i++) {
		int order = slice_compare(partitions[i], begin);
		if (order >= 0)
			TRY(list_partition(
				op, consumers, partitions[i], order ? SLICE_NONE : key, &listing));
	}
	*ret_letters = listing.letters;
	*ret_count = listing.count;
	*ret_more = listing.is_full;
	return NULL;
}

static struct error *count_partition(
	struct op *op, struct consumers *consumers, struct slice partition, uint64_t *ret_count)
{
	struct slice key = SLICE_NONE;
	*ret_count = 0;
	for (size_t count = PAGE; count == PAGE;) {
		struct engine_rows rows;
		struct arena_mark mark = arena_mark(&op->arena);
		TRY(scan_after(op, consumers, partition, key, &rows));
		count = rows.count;
		*ret_count += count;
		if (count)
			key = release_all_but_key(op, mark, rows.rows[count - 1].key);
	}
	return NULL;
}

struct error *letters_count(struct op *op, struct consumers *consumers)
{
	struct slice *partitions;
	size_t count;
	uint64_t of_follower[CONSUMERS_MAX] = {0};
	uint64_t all = 0;
	TRY(list_partitions(op, consumers, &partitions, &count));
	for (size_t i = 0; i < count; i++) {
		uint64_t found;
		struct follower *follower =
			find_follower(consumers, slice_from(partitions[i], sizeof(uint32_t)));
		TRY(count_partition(op, consumers, partitions[i], &found));
		all += found;
		if (follower)
			of_follower[follower - consumers->followers] += found;
	}
	for (size_t i = 0; i < consumers->follower_count; i++)
		consumers->followers[i].letters = of_follower[i];
	consumers->letters = all;
	metric_set(&letters_there, (int64_t)all);
	return NULL;
}

/* ---- Redelivery ---- */

struct error *letter_keep(struct op *op, struct consumers *consumers, const struct letter *letter,
	unsigned attempts, const char *reason)
{
	struct letter again = *letter;
	again.row.attempts += attempts;
	again.row.failed_us = clock_realtime_us();
	again.row.last_error = slice_range(slice_from_cstr(reason), 0, REASON_MAX);
	return write_letter(op, consumers, &again, false);
}

static struct error *take_event(struct op *op, struct consumers *consumers,
	const struct letter *letter, struct consumer_outcome *ret_outcome)
{
	struct follower *follower = find_follower(consumers, letter->consumer);
	const struct consumer_event event = {.account = letter->account,
		.address = letter->row.address,
		.modseq = letter->modseq,
		.operation_id = letter->row.operation_id,
		.entry = letter->row.payload};
	return follower ? event_take(op, follower, &event, ret_outcome)
			: op_fail(op, ERR_NOT_FOUND, "this node has no consumer " SLICE_FMT,
				  SLICE_ARG(letter->consumer));
}

struct error *letter_redeliver(struct op *op, struct consumers *consumers,
	const struct letter *letter, struct consumer_outcome *ret_outcome)
{
	TRY((letter->kind == DEAD_LETTER_MESSAGE ? left_out_take : take_event)(
		op, consumers, letter, ret_outcome));
	bool is_done =
		ret_outcome->delivery == DELIVERY_DONE || ret_outcome->delivery == DELIVERY_NOTHING;
	log_info(op, "dead-letter-redelivered", FIELD_SLICE("consumer", letter->consumer),
		FIELD_ID("account", op, letter->account.uuid), FIELD_U64("modseq", letter->modseq),
		FIELD_TEXT("outcome", is_done ? "done" : ret_outcome->reason));
	return is_done ? letter_delete(op, consumers, letter)
		       : letter_keep(op, consumers, letter, 1, ret_outcome->reason);
}
