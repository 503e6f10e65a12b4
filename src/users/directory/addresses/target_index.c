/* An index row is written before its alias and is never deleted, so the index may name too many
 * aliases but never too few. The key is the local part alone, so that the index also finds a target
 * in a domain that is, or later becomes, an alias of the user's domain. Rows are written at every
 * feature level, and older releases ignore them. So target_index_fill() misses no change, because
 * it starts after the last node of an older release has gone. */

#include "users/directory/addresses/target_index.h"

#include <xxhash.h>

#include "base/clock.h"
#include "base/domain_set.h"
#include "storage/engine/rows.h"
#include "storage/schema/alias_target.h"
#include "storage/schema/feature_level.h"
#include "users/directory/addresses/targets.h"
#include "users/directory/tenants/tenants.h"

#define FILL_PAGE 256

static struct slice partition_of(struct arena *arena, uint64_t hash)
{
	struct buf key = buf_in(arena);
	buf_u64(&key, hash);
	return buf_as_slice(&key);
}

/* The hash is stored, so this function must never change. The result is never 0. */
static uint64_t hash_of(struct arena *arena, struct slice address)
{
	struct buf local = buf_in(arena);
	for (size_t i = 0; i < address.len && AT(address, i) != '@'; i++)
		buf_u8(&local, (uint8_t)ascii_lower(AT(address, i)));
	return XXH64(local.ptr, local.len, 0) | 1;
}

static void put_row(struct mutations *rows, uint64_t hash, struct slice name)
{
	mutations_put(rows, &alias_target_table, partition_of(rows->arena, hash),
		key_text_row(rows->arena, name),
		row_encode_in(rows->arena, &alias_target_row, &(struct alias_target){0}),
		clock_realtime_us());
}

static struct error *add_rows(struct op *op, struct slice name, const struct alias *alias,
	const struct hash_map *indexed, struct mutations *rows)
{
	struct slice *targets;
	size_t count = 0;
	if (alias->state == RECORD_LIVE)
		TRY(alias_decode_targets(op, alias->targets, &targets, &count));
	for (size_t i = 0; i < count; i++)
		if (!slice_starts_with(targets[i], ERROR_PREFIX) &&
			!hash_map_find(indexed, targets[i]))
			put_row(rows, hash_of(&op->arena, target_text(targets[i])), name);
	return NULL;
}

struct error *target_index_add(struct op *op, struct accounts *accounts, struct slice name,
	const struct alias *alias, struct slice former)
{
	struct hash_map indexed = {0};
	struct alias replaced;
	struct slice *targets;
	size_t count;
	/* If the former record cannot be decoded, the only cost is that more rows are written. */
	if (former.ptr && !row_decode(op, &alias_row, former, &replaced) &&
		replaced.state == RECORD_LIVE &&
		!alias_decode_targets(op, replaced.targets, &targets, &count))
		for (size_t i = 0; i < count; i++)
			hash_map_put(&indexed, targets[i], &indexed);
	struct mutations rows = {.arena = &op->arena};
	struct error *err = add_rows(op, name, alias, &indexed, &rows);
	hash_map_done(&indexed);
	return err ? err : engine_write(accounts->engine, op, rows.items, rows.count, DURABLE);
}

struct error *target_index_is_complete(struct op *op, struct accounts *accounts, bool *ret_is)
{
	struct engine_row row;
	return engine_get(accounts->engine, op, &alias_target_table, partition_of(&op->arena, 0),
		key_text_row(&op->arena, accounts->engine->datacenter), READ_NORMAL, ret_is, &row);
}

static struct error *is_within(struct op *op, struct accounts *accounts,
	const struct list_part *part, struct slice name, bool *ret_is)
{
	struct slice tenant = SLICE_NONE;
	struct error *err = part->skips_tenants ? tenant_of(op, accounts, name, &tenant) : NULL;
	*ret_is = !tenant.len && (!part->domains.len || domain_set_has(part->domains, name));
	return engine_skip_damaged(op, &domain_table, err) ? NULL : err;
}

struct error *target_index_find(struct op *op, struct accounts *accounts, struct slice address,
	struct alias_info **ret_aliases, size_t *ret_count)
{
	struct list_part part = {0};
	struct engine_rows rows;
	TRY(tenant_confine(op, accounts, address, &part));
	TRY(engine_scan(accounts->engine, op, &alias_target_table,
		partition_of(&op->arena, hash_of(&op->arena, address)), SLICE_NONE, SLICE_NONE,
		SIZE_MAX, false, READ_NORMAL, &rows));
	*ret_aliases = ARENA_ARRAY(&op->arena, struct alias_info, rows.count + 1);
	*ret_count = 0;
	for (size_t i = 0; i < rows.count; i++) {
		struct alias_info alias = {.address = slice_from(rows.rows[i].key, 1)};
		bool is_wanted;
		TRY(is_within(op, accounts, &part, alias.address, &is_wanted));
		struct error *err =
			is_wanted ? alias_read(op, accounts, alias.address, &alias, &is_wanted)
				  : NULL;
		if (err && !engine_skip_damaged(op, &alias_table, err))
			return err;
		if (!err && is_wanted)
			(*ret_aliases)[(*ret_count)++] = alias;
	}
	return NULL;
}

static struct error *fill_page(
	struct op *op, struct engine *engine, const struct slice *names, size_t count)
{
	struct engine_read *reads = ARENA_ARRAY(&op->arena, struct engine_read, count);
	for (size_t i = 0; i < count; i++)
		reads[i] = (struct engine_read){&alias_table, names[i]};
	TRY(engine_get_many(engine, op, reads, count, READ_NORMAL));
	struct mutations rows = {.arena = &op->arena};
	for (size_t i = 0; i < count; i++) {
		struct alias alias = {.state = RECORD_DELETED};
		struct error *err = reads[i].found
					    ? row_decode(op, &alias_row, reads[i].row.value, &alias)
					    : NULL;
		err = err ? err : add_rows(op, names[i], &alias, &(struct hash_map){0}, &rows);
		if (!engine_skip_damaged(op, &alias_table, err))
			TRY(err);
	}
	return engine_write(engine, op, rows.items, rows.count, DURABLE);
}

struct error *target_index_fill(
	struct op *op, struct accounts *accounts, struct buf *cursor, bool *ret_is_complete)
{
	struct engine *engine = accounts->engine;
	struct slice *names;
	size_t count;
	*ret_is_complete = false;
	if (!features_allow(FEATURE_LEVEL_9))
		return NULL;
	TRY(target_index_is_complete(op, accounts, ret_is_complete));
	if (*ret_is_complete)
		return NULL;

	TRY(engine_partitions(
		engine, op, &alias_table, buf_as_slice(cursor), FILL_PAGE, &names, &count));
	if (count) {
		TRY(fill_page(op, engine, names, count));
		cursor->len = 0;
		buf_append(cursor, names[count - 1]);
		return NULL;
	}
	struct mutations mark = {.arena = &op->arena};
	put_row(&mark, 0, engine->datacenter);
	TRY(engine_write(engine, op, mark.items, mark.count, DURABLE));
	*ret_is_complete = true;
	return NULL;
}
