/* Stores and caches the lists. Each change is one CAS that raises the list's revision, so a cached
 * list is verified by reading one row. */

#include "mta/rules/lists.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/hash_map.h"
#include "base/random.h"
#include "base/sync.h"
#include "storage/engine/engine.h"

#define CACHE_BYTES_MAX MIB(64)
#define LIST_OVERHEAD 512
#define ATTEMPTS 16
#define PURGE_PAGE 100

struct rule_lists {
	struct engine *engine;
	struct mutex lock;
	struct hash_map cache; /* by partition */
	size_t bytes;
	uint64_t changes; /* counts the changes made through this node */
};

/* ---- Reading ---- */

static struct slice partition_of(struct op *op, enum list_kind kind, struct list_owner owner)
{
	static const char *const prefixes[] = {
		[LIST_DROP] = "drop/", [LIST_ALLOW] = "allow/", [LIST_DLP] = "dlp/"};
	struct buf name = buf_in(&op->arena);
	buf_append(&name, slice_from_cstr(prefixes[kind]));
	if (!uuid_is_nil(owner.account.uuid))
		buf_printf(&name, "user/%s", uuid_text(&op->arena, owner.account.uuid));
	else if (owner.domain.len)
		buf_printf(&name, "domain/" SLICE_FMT, SLICE_ARG(owner.domain));
	return buf_as_slice(&name);
}

/* ret_stored->ptr is NULL for a list that was never written. */
static struct error *read_head(struct op *op, struct engine *engine, struct slice partition,
	enum read_level level, struct rule_list_head *ret_head, struct slice *ret_stored)
{
	struct engine_row row;
	bool found;
	TRY(engine_get(engine, op, &rule_list_table, partition, SLICE_NONE, level, &found, &row));
	*ret_head = (struct rule_list_head){0};
	*ret_stored = found ? row.value : SLICE_NONE;
	return found ? row_decode(op, &rule_list_head_row, row.value, ret_head) : NULL;
}

static struct error *compile(
	struct op *op, struct arena *arena, struct slice expression, struct patterns *ret_patterns)
{
	struct match_key *key = ARENA_NEW(arena, struct match_key);
	const char *problem =
		match_key_prepare(arena, pattern_spec(MATCH_REGEX, false), expression, key);
	ret_patterns->by_type[MATCH_REGEX].keys = key;
	ret_patterns->by_type[MATCH_REGEX].count = 1;
	return problem ? op_fail(op, ERR_INVALID, "%s", problem) : NULL;
}

static struct error *load(
	struct op *op, struct engine *engine, struct slice partition, struct rule_list *list)
{
	struct engine_rows rows;
	TRY(engine_scan(engine, op, &rule_list_table, partition, key_kind_row(&op->arena, 0),
		SLICE_NONE, DROP_LIST_MAX, false, READ_NORMAL, &rows));
	list->entries = ARENA_ARRAY(&list->arena, struct list_entry, rows.count + 1);
	for (; list->count < rows.count; list->count++) {
		const struct engine_row *row = &rows.rows[list->count];
		struct list_entry *entry = &list->entries[list->count];
		entry->name = arena_dup(&list->arena, slice_from(row->key, 1));
		TRY(row_decode(
			op, &rule_list_item_row, arena_dup(&list->arena, row->value), &entry->row));
		list->bytes += sizeof(*entry) + row->key.len + row->value.len;
		if (!entry->row.expression.len)
			continue;
		TRY(compile(op, &list->arena, entry->row.expression, &entry->patterns));
		list->bytes += entry->patterns.by_type[MATCH_REGEX].keys->bytes;
	}
	return NULL;
}

void rule_list_release(const struct rule_list *shared)
{
	struct rule_list *list = (struct rule_list *)shared;
	if (!list || atomic_fetch_sub(&list->references, 1) != 1)
		return;
	arena_done(&list->arena);
	free(list);
}

static int compare_name(const void *name, const void *entry)
{
	return slice_compare(*(const struct slice *)name, ((const struct list_entry *)entry)->name);
}

const struct list_entry *rule_list_find(const struct rule_list *list, struct slice name)
{
	if (!list->count)
		return NULL;
	return bsearch(&name, list->entries, list->count, sizeof(*list->entries), compare_name);
}

/* ---- The cache ---- */

struct rule_lists *rule_lists_new(struct engine *engine)
{
	struct rule_lists *lists = HEAP_NEW(struct rule_lists);
	lists->engine = engine;
	mutex_init(&lists->lock);
	return lists;
}

static void empty_cache(struct rule_lists *lists)
{
	struct hash_cursor cursor = {0};
	struct slice partition;
	void *list;
	while (hash_map_next(&lists->cache, &cursor, &partition, &list))
		rule_list_release(list);
	hash_map_done(&lists->cache);
	hash_map_init(&lists->cache);
	lists->bytes = 0;
}

void rule_lists_free(struct rule_lists *lists)
{
	empty_cache(lists);
	mutex_done(&lists->lock);
	free(lists);
}

/* The caller holds the lock. */
static void evict(struct rule_lists *lists, struct slice partition)
{
	struct rule_list *list = hash_map_remove(&lists->cache, partition);
	lists->bytes -= list ? list->bytes : 0;
	rule_list_release(list);
}

static struct rule_list *find_cached(
	struct rule_lists *lists, struct slice partition, uint64_t *ret_changes)
{
	AUTO_LOCK(&lists->lock);
	struct rule_list *list = hash_map_find(&lists->cache, partition);
	*ret_changes = lists->changes;
	if (list)
		list->references++;
	return list;
}

static void keep(
	struct rule_lists *lists, struct slice partition, struct rule_list *list, uint64_t changes)
{
	AUTO_LOCK(&lists->lock);
	/* If a list changed during the read, the result may be stale and is not cached. */
	if (changes != lists->changes)
		return;
	evict(lists, partition);
	if (lists->bytes + list->bytes > CACHE_BYTES_MAX)
		empty_cache(lists);
	list->references++;
	lists->bytes += list->bytes;
	hash_map_put(&lists->cache, partition, list);
}

static struct error *get(struct op *op, struct rule_lists *lists, struct slice partition,
	bool trusts_cache, const struct rule_list **ret_list)
{
	uint64_t changes, now_ns = clock_monotonic_ns();
	struct rule_list *list = find_cached(lists, partition, &changes);
	struct rule_list_head head;
	struct slice stored;
	if (list && trusts_cache && list->expires_ns > now_ns) {
		*ret_list = list;
		return NULL;
	}
	struct error *err = read_head(op, lists->engine, partition, READ_NORMAL, &head, &stored);
	if (!err && (!list || list->revision != head.revision)) {
		rule_list_release(list);
		list = HEAP_NEW(struct rule_list);
		list->references = 1;
		list->revision = head.revision;
		list->bytes = LIST_OVERHEAD + partition.len;
		arena_init(&list->arena);
		err = head.count ? load(op, lists->engine, partition, list) : NULL;
		if (!err)
			keep(lists, partition, list, changes);
	}
	if (err) {
		rule_list_release(list);
		return op_wrap(op, err, "read the list " SLICE_FMT, SLICE_ARG(partition));
	}
	list->expires_ns = now_ns + LIST_CACHE_S * NS_PER_S;
	*ret_list = list;
	return NULL;
}

struct error *rule_list_acquire(struct op *op, struct rule_lists *lists, enum list_kind kind,
	struct list_owner owner, const struct rule_list **ret_list)
{
	return get(op, lists, partition_of(op, kind, owner), true, ret_list);
}

struct error *rule_list_read(struct op *op, struct rule_lists *lists, enum list_kind kind,
	struct list_owner owner, const struct rule_list **ret_list)
{
	return get(op, lists, partition_of(op, kind, owner), false, ret_list);
}

/* ---- Changing ---- */

struct list_change {
	struct slice partition;
	struct slice key;   /* the entry's key; empty: remove a page of entries */
	struct slice value; /* the entry's new value; empty: remove the entry */
	uint32_t max;
	struct rule_list_head head;
};

static struct error *plan_purge(
	struct op *op, struct engine *engine, struct list_change *change, struct mutations *out)
{
	struct engine_rows rows = {0};
	if (change->head.count)
		TRY(engine_scan(engine, op, &rule_list_table, change->partition,
			key_kind_row(&op->arena, 0), SLICE_NONE, PURGE_PAGE, false, READ_SERIAL,
			&rows));
	for (size_t i = 0; i < rows.count; i++)
		mutations_delete(out, &rule_list_table, change->partition, rows.rows[i].key, 0);
	change->head.count = rows.count ? change->head.count - (uint32_t)rows.count : 0;
	return NULL;
}

static struct error *plan_entry(
	struct op *op, struct engine *engine, struct list_change *change, struct mutations *out)
{
	struct engine_row row;
	bool found;
	TRY(engine_get(engine, op, &rule_list_table, change->partition, change->key, READ_SERIAL,
		&found, &row));
	if (!change->value.len) {
		if (!found)
			return op_fail(op, ERR_NOT_FOUND, "the list has no entry \"" SLICE_FMT "\"",
				SLICE_ARG(slice_from(change->key, 1)));
		change->head.count--;
		mutations_delete(out, &rule_list_table, change->partition, change->key, 0);
		return NULL;
	}
	if (!found && ++change->head.count > change->max)
		return op_fail(op, ERR_INVALID,
			"the list is full with %u entries; remove one first", change->max);
	mutations_put(out, &rule_list_table, change->partition, change->key, change->value, 0);
	return NULL;
}

static struct error *attempt_change(
	struct op *op, struct engine *engine, struct list_change *change)
{
	struct cas cas = {.table = &rule_list_table, .partition = change->partition};
	struct slice current;
	struct mutations rows = {.arena = &op->arena};
	TRY(read_head(op, engine, change->partition, READ_SERIAL, &change->head, &cas.expected));
	TRY(change->key.len ? plan_entry(op, engine, change, &rows)
			    : plan_purge(op, engine, change, &rows));
	if (!rows.count)
		return NULL;
	change->head.revision++;
	mutations_put(&rows, &rule_list_table, change->partition, SLICE_NONE,
		row_encode_in(&op->arena, &rule_list_head_row, &change->head), 0);
	cas.mutations = rows.items;
	cas.mutation_count = rows.count;
	return engine_cas(engine, op, &cas, &current);
}

static struct error *change_list(
	struct op *op, struct rule_lists *lists, struct list_change *change)
{
	struct error *err = attempt_change(op, lists->engine, change);
	for (int attempt = 1; err && err->kind == ERR_CONFLICT && attempt < ATTEMPTS; attempt++) {
		clock_sleep_ns(random_below(20 * NS_PER_MS) + 1);
		err = attempt_change(op, lists->engine, change);
	}
	AUTO_LOCK(&lists->lock);
	lists->changes++;
	evict(lists, change->partition);
	if (err && err->kind == ERR_CONFLICT)
		return op_wrap(op, err, "too many concurrent changes; try again");
	return err;
}

struct error *rule_list_put(struct op *op, struct rule_lists *lists, enum list_kind kind,
	struct list_owner owner, struct slice name, struct rule_list_item item)
{
	struct patterns patterns;
	if (kind == LIST_DLP)
		TRY(compile(op, &op->arena, item.expression, &patterns));
	item.changed_us = clock_realtime_us();
	struct list_change change = {.partition = partition_of(op, kind, owner),
		.key = key_text_row(&op->arena, name),
		.value = row_encode_in(&op->arena, &rule_list_item_row, &item),
		.max = kind == LIST_DLP ? DLP_PATTERNS_MAX : DROP_LIST_MAX};
	return change_list(op, lists, &change);
}

struct error *rule_list_remove(struct op *op, struct rule_lists *lists, enum list_kind kind,
	struct list_owner owner, struct slice name)
{
	struct list_change change = {
		.partition = partition_of(op, kind, owner), .key = key_text_row(&op->arena, name)};
	return change_list(op, lists, &change);
}

struct error *rule_lists_purge(struct op *op, struct rule_lists *lists, struct list_owner owner)
{
	for (int kind = LIST_DROP; kind <= (owner.domain.len ? LIST_DLP : LIST_ALLOW); kind++) {
		struct list_change change = {
			.partition = partition_of(op, (enum list_kind)kind, owner)};
		do
			TRY(change_list(op, lists, &change));
		while (change.head.count);
	}
	return NULL;
}
