#include "storage/cluster/nodes.h"

#include "base/clock.h"
#include "storage/schema/cluster.h"

#define NODES_MAX 10000

struct error *node_announce(struct op *op, struct engine *engine, const struct node_info *node)
{
	struct arena *arena = &op->arena;
	struct node row = {.name = node->name,
		.host = node->host,
		.datacenter = node->datacenter,
		.version = node->version,
		.started_us = node->started_us,
		.seen_us = clock_realtime_us(),
		.replication_lag_us = node->replication_lag_us,
		.unreplicated_messages = node->unreplicated_messages,
		.backup = node->settings.backup,
		.shared_name = node->settings.shared_name,
		.sts_id = node->settings.sts_id,
		.replication = node->settings.replication,
		.content = node->settings.content,
		.collect_ms = node->collect_ms,
		.followers = node->followers,
		.lacks_bus = node->lacks_bus};
	struct mutations rows;
	mutations_init(&rows, arena);
	mutations_put(&rows, &node_table, key_shard(arena, 0, 0), key_id_row(arena, 0, node->id),
		row_encode_in(arena, &node_row, &row), row.seen_us);
	return engine_write(engine, op, rows.items, rows.count, RELAXED);
}

struct error *node_sign_off(struct op *op, struct engine *engine, struct uuid id)
{
	struct mutation change = {
		&node_table, key_shard(&op->arena, 0, 0), key_id_row(&op->arena, NODE_SEEN, id)};
	struct engine_row stored;
	struct node row;
	bool found = false;
	if (engine->is_shared)
		TRY(engine_get(engine, op, &node_table, change.partition, change.key, READ_NORMAL,
			&found, &stored));
	if (!found)
		return NULL;

	TRY(row_decode(op, &node_row, stored.value, &row));
	row.has_stopped = true;
	change.value = row_encode_in(&op->arena, &node_row, &row);
	change.version = stored.version + 1;
	return engine_write(engine, op, &change, 1, DURABLE);
}

struct error *node_list(
	struct op *op, struct engine *engine, struct node_info **ret_nodes, size_t *ret_count)
{
	struct engine_rows rows;
	TRY(engine_scan(engine, op, &node_table, key_shard(&op->arena, 0, 0), SLICE_NONE,
		SLICE_NONE, NODES_MAX, false, READ_NORMAL, &rows));
	struct node_info *nodes = ARENA_ARRAY(&op->arena, struct node_info, rows.count + 1);
	size_t count = 0;
	for (size_t i = 0; i < rows.count; i++) {
		struct node row;
		struct error *err = row_decode(op, &node_row, rows.rows[i].value, &row);
		if (engine_skip_damaged(op, &node_table, err))
			continue;
		TRY(err);
		nodes[count] = (struct node_info){.name = row.name,
			.host = row.host,
			.datacenter = row.datacenter,
			.version = row.version,
			.started_us = row.started_us,
			.seen_us = row.seen_us,
			.replication_lag_us = row.replication_lag_us,
			.unreplicated_messages = row.unreplicated_messages,
			.collect_ms = row.collect_ms,
			.followers = row.followers,
			.lacks_bus = row.lacks_bus,
			.has_stopped = row.has_stopped,
			.settings = {row.backup, row.shared_name, row.sts_id, row.replication,
				row.content}};
		if (!uuid_from_slice(slice_from(rows.rows[i].key, 1), &nodes[count++].id))
			return op_fail(op, ERR_CORRUPT, "a row of node has a key of %zu bytes",
				rows.rows[i].key.len);
	}
	*ret_nodes = nodes;
	*ret_count = count;
	return NULL;
}

/* ---- Sessions that are to end ---- */

static struct slice key_ended(struct arena *arena, uint64_t period)
{
	return key_shard(arena, 2, (uint32_t)period);
}

struct error *node_announce_ended(
	struct op *op, struct engine *engine, const struct ended_account *ended)
{
	struct arena *arena = &op->arena;
	const struct node_ended row = {.at_us = ended->at_us};
	const struct node_unlocked unlocked = {ended->at_us, ended->client};
	struct mutations rows;
	mutations_init(&rows, arena);
	mutations_put(&rows, &node_table, key_ended(arena, row.at_us / NODE_ENDED_PERIOD_US),
		key_id_row(arena, ended->is_unlock ? NODE_UNLOCKED : NODE_ENDED, ended->account),
		ended->is_unlock ? row_encode_in(arena, &node_unlocked_row, &unlocked)
				 : row_encode_in(arena, &node_ended_row, &row),
		row.at_us);
	return engine_write(engine, op, rows.items, rows.count, DURABLE);
}

static struct error *find_ended_in(
	struct op *op, struct engine *engine, uint64_t period, uint64_t since_us, struct buf *found)
{
	struct engine_rows rows;
	TRY(engine_scan(engine, op, &node_table, key_ended(&op->arena, period), SLICE_NONE,
		SLICE_NONE, SIZE_MAX, false, READ_NORMAL, &rows));
	for (size_t i = 0; i < rows.count; i++) {
		struct ended_account ended = {
			.is_unlock =
				rows.rows[i].key.len && AT(rows.rows[i].key, 0) == NODE_UNLOCKED};
		/* A NODE_ENDED row has only the first of these columns, so one row type decodes
		 * both kinds. */
		struct node_unlocked row;
		struct error *err = row_decode(op, &node_unlocked_row, rows.rows[i].value, &row);
		if (engine_skip_damaged(op, &node_table, err))
			continue;
		TRY(err);
		ended.at_us = row.at_us;
		ended.client = row.client;
		if (!uuid_from_slice(slice_from(rows.rows[i].key, 1), &ended.account))
			return op_fail(op, ERR_CORRUPT, "a row of node has a key of %zu bytes",
				rows.rows[i].key.len);
		if (row.at_us >= since_us)
			buf_append(found, slice_of((const char *)&ended, sizeof(ended)));
	}
	return NULL;
}

struct error *node_find_ended(struct op *op, struct engine *engine, uint64_t since_us,
	struct ended_account **ret_ended, size_t *ret_count)
{
	struct buf found = buf_in(&op->arena);
	uint64_t now_us = clock_realtime_us();
	uint64_t first_us = MAX_OF(since_us, now_us - NODE_KEEP_S * US_PER_S);
	for (uint64_t period = first_us / NODE_ENDED_PERIOD_US;
		period <= now_us / NODE_ENDED_PERIOD_US; period++)
		TRY(find_ended_in(op, engine, period, since_us, &found));
	*ret_count = found.len / sizeof(**ret_ended);
	*ret_ended = ARENA_ARRAY(&op->arena, struct ended_account, *ret_count + 1);
	COPY_BYTES(*ret_ended, (*ret_count + 1) * sizeof(**ret_ended), buf_as_slice(&found));
	return NULL;
}
