#include "storage/cluster/nodes.h"

#include "base/clock.h"
#include "base/keyring.h"
#include "base/sync.h"
#include "storage/schema/cluster.h"
#include "storage/schema/feature_level.h"

#define NEW_KEY_NS (60 * NS_PER_S)
#define NODES_MAX 10000

struct slice node_key(struct arena *arena)
{
	const struct seal_key *key = keyring_first(&content_keyring);
	return slice_from_cstr(key ? seal_key_describe(arena, key) : "");
}

bool node_has_new_key(void)
{
	const uint64_t rotated_ns = keyring_rotated_ns(&content_keyring);
	return rotated_ns && clock_monotonic_ns() < rotated_ns + NEW_KEY_NS;
}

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
		.lacks_bus = node->lacks_bus,
		.key = node_key(arena),
		.has_new_key = node_has_new_key()};
	struct mutations rows = {.arena = arena};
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
			.key = row.key,
			.has_new_key = row.has_new_key,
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

/* ---- Sessions that are to end: dated requests, as 0.9.0 writes and reads them ---- */

static struct slice key_ended(struct arena *arena, uint64_t period)
{
	return key_shard(arena, 2, (uint32_t)period);
}

static struct error *announce_dated(
	struct op *op, struct engine *engine, const struct ended_account *ended)
{
	struct arena *arena = &op->arena;
	const struct node_ended row = {.at_us = ended->at_us};
	const struct node_unlocked unlocked = {ended->at_us, ended->client};
	struct mutations rows = {.arena = arena};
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
		/* A NODE_ENDED row has only the first column of a NODE_UNLOCKED row, so one row
		 * type decodes both kinds. */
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

/* ---- Sessions that are to end: numbered requests ---- */

/* Keeps this process's requests in the order of their numbers, because a reader never goes back to
 * a number below the last one that it has seen. */
static struct mutex sending_lock = MUTEX_INIT;
static uint64_t sent_count, sent_version; /* under sending_lock */

static struct uuid own_process(void)
{
	static struct mutex lock = MUTEX_INIT;
	static struct uuid id;
	AUTO_LOCK(&lock);
	if (uuid_is_nil(id))
		id = uuid_random();
	return id;
}

static struct slice key_requests(struct arena *arena, bool of_latest)
{
	return key_shard(arena, NODE_REQUEST_SHARD, of_latest);
}

struct error *node_announce_ended(
	struct op *op, struct engine *engine, const struct ended_account *ended)
{
	if (!features_allow(FEATURE_LEVEL_9))
		return announce_dated(op, engine, ended);

	struct arena *arena = &op->arena;
	const struct uuid process = own_process();
	AUTO_LOCK(&sending_lock);
	const struct node_request row = {++sent_count, ended->account, ended->is_unlock,
		ended->includes_sender, ended->client};
	const struct slice value = row_encode_in(arena, &node_request_row, &row);
	sent_version = MAX_OF(clock_realtime_us(), sent_version + 1);

	struct mutations rows = {.arena = arena};
	mutations_put(&rows, &node_table, key_requests(arena, false),
		key_node_request(arena, process, row.number), value, sent_version);
	mutations_put(&rows, &node_table, key_requests(arena, true),
		key_node_request(arena, process, 0), value, sent_version);
	return engine_write(engine, op, rows.items, rows.count, DURABLE);
}

struct position {
	struct uuid process;
	uint64_t number;
};

/* If a process's row is damaged, its number is UINT64_MAX, so that its requests are still read. */
static struct error *read_latest(
	struct op *op, struct engine *engine, struct position **ret_latest, size_t *ret_count)
{
	struct engine_rows rows;
	TRY(engine_scan(engine, op, &node_table, key_requests(&op->arena, true), SLICE_NONE,
		SLICE_NONE, SIZE_MAX, false, READ_NORMAL, &rows));
	struct position *latest = ARENA_ARRAY(&op->arena, struct position, rows.count + 1);
	for (size_t i = 0; i < rows.count; i++) {
		const struct slice key = slice_from(rows.rows[i].key, 1);
		struct node_request row;
		struct error *err = row_decode(op, &node_request_row, rows.rows[i].value, &row);
		latest[i].number =
			engine_skip_damaged(op, &node_table, err) ? UINT64_MAX : row.number;
		if (!uuid_from_slice(slice_range(key, 0, sizeof(struct uuid)), &latest[i].process))
			return op_fail(op, ERR_CORRUPT, "a row of node has a key of %zu bytes",
				rows.rows[i].key.len);
	}
	*ret_latest = latest;
	*ret_count = rows.count;
	return NULL;
}

static void set_cursors(struct hash_map *cursors, const struct position *positions, size_t count)
{
	for (size_t i = 0; i < count; i++)
		if (positions[i].number && positions[i].number != UINT64_MAX)
			hash_map_put(cursors, uuid_as_slice(&positions[i].process),
				(void *)(uintptr_t)positions[i].number);
}

struct error *node_skip_ended(struct op *op, struct engine *engine, struct hash_map *cursors)
{
	struct position *latest;
	size_t count;
	TRY(read_latest(op, engine, &latest, &count));
	set_cursors(cursors, latest, count);
	return NULL;
}

/* Appends the requests after the position, and advances it to the last one that has arrived. */
static struct error *read_requests(struct op *op, struct engine *engine, struct position *position,
	struct ended_account **inout_ended, size_t *inout_count)
{
	struct arena *arena = &op->arena;
	const bool is_own = uuid_equal(position->process, own_process());
	struct engine_rows rows;
	TRY(engine_scan(engine, op, &node_table, key_requests(arena, false),
		key_node_request(arena, position->process, position->number + 1),
		key_node_request(arena, position->process, UINT64_MAX), SIZE_MAX, false,
		READ_NORMAL, &rows));
	for (size_t i = 0; i < rows.count; i++) {
		struct node_request row;
		struct error *err = row_decode(op, &node_request_row, rows.rows[i].value, &row);
		if (engine_skip_damaged(op, &node_table, err))
			continue;
		TRY(err);
		position->number = row.number;
		if (!is_own || row.includes_sender)
			*ARENA_PUSH(arena, *inout_ended, *inout_count) = (struct ended_account){
				row.account, .is_unlock = row.is_unlock, .client = row.client};
	}
	return NULL;
}

struct error *node_take_ended(struct op *op, struct engine *engine, struct hash_map *cursors,
	struct ended_account **ret_ended, size_t *ret_count)
{
	struct ended_account *ended = NULL;
	struct position *positions;
	size_t processes, count = 0;
	TRY(read_latest(op, engine, &positions, &processes));
	for (struct position *one = positions; one < positions + processes; one++) {
		const uint64_t latest = one->number;
		one->number = (uintptr_t)hash_map_find(cursors, uuid_as_slice(&one->process));
		if (one->number < latest)
			TRY(read_requests(op, engine, one, &ended, &count));
	}
	set_cursors(cursors, positions, processes);
	*ret_ended = ended;
	*ret_count = count;
	return NULL;
}
