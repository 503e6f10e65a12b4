/* Stores expiry rules. */

#include "mail/store/account/expiry_rules.h"

#include "base/clock.h"
#include "storage/schema/retention.h"

#define RULES_MAX 100

static struct slice key_of(struct arena *arena, struct slice folder)
{
	struct buf key = buf_in(arena);
	buf_u8(&key, RETENTION_EXPIRY);
	buf_append(&key, folder);
	return buf_as_slice(&key);
}

static struct error *scan(
	struct op *op, struct engine *engine, struct slice scope, struct engine_rows *ret_rows)
{
	return engine_scan(engine, op, &retention_table, scope,
		key_kind_row(&op->arena, RETENTION_EXPIRY),
		key_kind_row(&op->arena, RETENTION_EXPIRY + 1), SIZE_MAX, false, READ_NORMAL,
		ret_rows);
}

struct error *expiry_rules_get(
	struct op *op, struct engine *engine, struct slice scope, struct expiry_rules *ret_rules)
{
	struct engine_rows rows;
	TRY(scan(op, engine, scope, &rows));
	*ret_rules = (struct expiry_rules){
		ARENA_ARRAY(&op->arena, struct folder_expiry, rows.count + 1), rows.count};
	for (size_t i = 0; i < rows.count; i++) {
		struct expiry_rule rule;
		TRY(row_decode(op, &expiry_rule_row, rows.rows[i].value, &rule));
		ret_rules->items[i] =
			(struct folder_expiry){slice_from(rows.rows[i].key, 1), rule.age_s};
	}
	return NULL;
}

struct error *expiry_rule_set(
	struct op *op, struct engine *engine, struct slice scope, struct folder_expiry rule)
{
	struct mutation row = {&retention_table, scope, key_of(&op->arena, rule.folder),
		row_encode_in(&op->arena, &expiry_rule_row, &(struct expiry_rule){rule.age_s}),
		clock_realtime_us(), false};
	struct engine_rows rows;
	size_t others = 0;
	TRY(scan(op, engine, scope, &rows));
	for (size_t i = 0; i < rows.count; i++) {
		others += !slice_equal(rows.rows[i].key, row.key);
		row.version = MAX_OF(row.version, rows.rows[i].version + 1);
	}
	if (others >= RULES_MAX)
		return op_fail(
			op, ERR_LIMIT, "a scope can have at most %d expiry rules", RULES_MAX);
	return engine_write(engine, op, &row, 1, DURABLE);
}

struct error *expiry_rules_remove(
	struct op *op, struct engine *engine, struct slice scope, struct slice folder)
{
	struct engine_rows rows;
	struct mutations deletes = {.arena = &op->arena};
	TRY(scan(op, engine, scope, &rows));
	for (size_t i = 0; i < rows.count; i++)
		if (!folder.len || slice_equal(slice_from(rows.rows[i].key, 1), folder))
			mutations_delete(&deletes, &retention_table, scope, rows.rows[i].key,
				rows.rows[i].version);
	if (!deletes.count)
		return folder.len ? op_fail(op, ERR_NOT_FOUND, "there is no rule for " SLICE_FMT,
					    SLICE_ARG(folder))
				  : NULL;
	return engine_write(engine, op, deletes.items, deletes.count, DURABLE);
}

struct error *expiry_rules_may_exist(struct op *op, struct engine *engine, bool *ret_may)
{
	struct slice *scopes;
	size_t count;
	TRY(engine_partitions(engine, op, &retention_table, SLICE_NONE, 1, &scopes, &count));
	*ret_may = count != 0;
	return NULL;
}
