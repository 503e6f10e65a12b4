/* Adds up the token ranges and tables that repair runs have covered. */

#include "storage/engine/cassandra/cassandra_repairs.h"

#include <stdlib.h>

#include "storage/schema/account.h"
#include "storage/schema/keys.h"

/* The tokens above `left`, up to and including `right`. */
struct span {
	int64_t left, right;
	int64_t finished_ms;
	const bool *has_table; /* by position in table_all() */
};

struct spans {
	struct arena *arena;
	struct span *items;
	size_t count;
};

/* Skips the element count of a collection: its elements end where its bytes do. */
static struct reader elements_of(struct slice collection)
{
	struct reader reader = reader_of(collection);
	reader_u32(&reader);
	return reader;
}

static bool next_element(struct reader *reader, struct slice *ret_element)
{
	*ret_element = reader_bytes(reader, reader_u32(reader));
	return !reader->failed;
}

static bool leaves_out_replicas(struct slice options, const char *only_datacenter)
{
	struct reader reader = elements_of(options);
	struct slice name, value;
	while (next_element(&reader, &name) && next_element(&reader, &value)) {
		bool is_partial = slice_equal(name, SLICE("forceRepair")) ||
				  slice_equal(name, SLICE("pullRepair")) ||
				  slice_equal(name, SLICE("paxosOnly"));
		if (is_partial && slice_equal(value, SLICE("true")))
			return true;
		if (slice_equal(name, SLICE("hosts")) && value.len)
			return true;
		if (slice_equal(name, SLICE("dataCenters")) && value.len &&
			!(only_datacenter && slice_equal(value, slice_from_cstr(only_datacenter))))
			return true;
	}
	return false;
}

static const bool *find_tables(struct arena *arena, struct slice names)
{
	size_t count;
	const struct table *const *tables = table_all(&count);
	bool *has_table = ARENA_ARRAY(arena, bool, count);
	struct reader reader = elements_of(names);
	struct slice name;
	while (next_element(&reader, &name))
		for (size_t i = 0; i < count; i++)
			has_table[i] |= slice_equal(name, slice_from_cstr(tables[i]->name));
	return has_table;
}

static bool parse_token(struct slice text, int64_t *ret_token)
{
	bool is_negative = slice_starts_with(text, SLICE("-"));
	uint64_t number;
	if (!slice_parse_u64(slice_from(text, is_negative), &number) ||
		number > (uint64_t)INT64_MAX + is_negative)
		return false;
	*ret_token = (int64_t)(is_negative ? -number : number);
	return true;
}

static bool parse_range(struct slice text, struct span *span)
{
	size_t comma = slice_find_char(text, ',');
	return comma < text.len && AT(text, 0) == '(' && AT(text, text.len - 1) == ']' &&
	       parse_token(slice_range(text, 1, comma), &span->left) &&
	       parse_token(slice_range(text, comma + 1, text.len - 1), &span->right);
}

static void add_run(struct spans *spans, const struct repair_run *run)
{
	struct span span = {.finished_ms = run->finished_ms,
		.has_table = find_tables(spans->arena, run->tables)};
	struct reader reader = elements_of(run->ranges);
	struct slice text;
	while (next_element(&reader, &text)) {
		if (!parse_range(text, &span))
			continue;
		if (span.left >= span.right) { /* the range wraps around the end of the ring */
			struct span last = span;
			last.right = INT64_MAX;
			*ARENA_PUSH(spans->arena, spans->items, spans->count) = last;
			span.left = INT64_MIN;
		}
		*ARENA_PUSH(spans->arena, spans->items, spans->count) = span;
	}
}

static int compare_spans(const void *one, const void *other)
{
	const struct span *a = one, *b = other;
	return (a->left > b->left) - (a->left < b->left);
}

static bool covers_table(const struct spans *spans, size_t table, int64_t since_ms)
{
	int64_t reached = INT64_MIN;
	for (size_t i = 0; i < spans->count && spans->items[i].left <= reached; i++) {
		const struct span *span = &spans->items[i];
		if (span->finished_ms >= since_ms && span->has_table[table])
			reached = MAX_OF(reached, span->right);
	}
	return reached == INT64_MAX;
}

/* Finds by bisection the latest time, up to `high_ms`, since which repairs have covered the
 * table. */
static int64_t covered_since(const struct spans *spans, size_t table, int64_t high_ms)
{
	int64_t low_ms = covers_table(spans, table, high_ms) ? high_ms : 0;
	while (low_ms < high_ms) {
		int64_t middle_ms = high_ms - (high_ms - low_ms) / 2;
		if (covers_table(spans, table, middle_ms))
			low_ms = middle_ms;
		else
			high_ms = middle_ms - 1;
	}
	return low_ms;
}

static int64_t repaired_since(struct arena *arena, const struct repair_run *runs, size_t count,
	const char *only_datacenter, bool needs_all)
{
	struct spans spans = {.arena = arena};
	int64_t since_ms = 0;
	size_t tables;
	for (size_t i = 0; i < count; i++) {
		if (leaves_out_replicas(runs[i].options, only_datacenter))
			continue;
		add_run(&spans, &runs[i]);
		since_ms = MAX_OF(since_ms, runs[i].finished_ms);
	}
	if (!spans.count)
		return 0;
	qsort(spans.items, spans.count, sizeof(*spans.items), compare_spans);
	const struct table *const *all = table_all(&tables);
	for (size_t table = 0; table < tables; table++)
		if (needs_all || !all[table]->ttl_s || all[table] == &account_log_table)
			since_ms = covered_since(&spans, table, since_ms);
	return since_ms;
}

int64_t repairs_complete_since(struct arena *arena, const struct repair_run *runs, size_t count,
	const char *only_datacenter)
{
	return repaired_since(arena, runs, count, only_datacenter, true);
}

int64_t repairs_needed_since(struct arena *arena, const struct repair_run *runs, size_t count,
	const char *only_datacenter)
{
	return repaired_since(arena, runs, count, only_datacenter, false);
}
