/* Columns, tables and keys of schema/cluster.h. */

#include "storage/schema/cluster.h"

/* clang-format off */
ROW(probe_row, probe,
	COLUMN(probe, at_us, COLUMN_U64));

ROW(node_row, node,
	COLUMN(node, name, COLUMN_TEXT),
	COLUMN(node, datacenter, COLUMN_TEXT),
	COLUMN(node, version, COLUMN_TEXT),
	COLUMN(node, started_us, COLUMN_U64),
	COLUMN(node, seen_us, COLUMN_U64),
	COLUMN(node, replication_lag_us, COLUMN_U64),
	COLUMN(node, unreplicated_messages, COLUMN_U64),
	COLUMN(node, backup, COLUMN_TEXT),
	COLUMN(node, shared_name, COLUMN_TEXT),
	COLUMN(node, sts_id, COLUMN_TEXT),
	COLUMN(node, replication, COLUMN_TEXT),
	COLUMN(node, host, COLUMN_TEXT),
	COLUMN(node, content, COLUMN_TEXT),
	COLUMN(node, collect_ms, COLUMN_U64),
	COLUMN(node, followers, COLUMN_TEXT),
	COLUMN(node, lacks_bus, COLUMN_U8),
	COLUMN(node, has_stopped, COLUMN_U8),
	COLUMN(node, key, COLUMN_TEXT),
	COLUMN(node, has_new_key, COLUMN_U8));

ROW(node_steps_row, node_steps,
	COLUMN(node_steps, name, COLUMN_TEXT),
	COLUMN(node_steps, notes, COLUMN_BYTES),
	COLUMN(node_steps, left_out, COLUMN_U32),
	COLUMN(node_steps, sent, COLUMN_BYTES),
	COLUMN(node_steps, details, COLUMN_BYTES));

ROW(node_ended_row, node_ended,
	COLUMN(node_ended, at_us, COLUMN_U64));

ROW(node_unlocked_row, node_unlocked,
	COLUMN(node_unlocked, at_us, COLUMN_U64),
	COLUMN(node_unlocked, client, COLUMN_TEXT));

ROW(node_request_row, node_request,
	COLUMN(node_request, number, COLUMN_U64),
	COLUMN(node_request, account, COLUMN_UUID),
	COLUMN(node_request, is_unlock, COLUMN_U8),
	COLUMN(node_request, includes_sender, COLUMN_U8),
	COLUMN(node_request, client, COLUMN_TEXT));

ROW(node_challenge_row, node_challenge,
	COLUMN(node_challenge, response, COLUMN_TEXT));

ROW(node_notice_row, node_notice,
	COLUMN(node_notice, node, COLUMN_UUID),
	COLUMN(node_notice, at_us, COLUMN_U64));
/* clang-format on */

const struct table probe_table = {
	.name = "probe",
	.id = 16,
	.kind = TABLE_PLAIN,
	.partition = {{"node_id", KEY_UUID}},
	.rows = {&probe_row},
	.short_lived = true,
};

const struct table node_table = {
	.name = "node",
	.id = 17,
	.kind = TABLE_PLAIN,
	.partition = {{"shard", KEY_U8}, {"number", KEY_U32}},
	.row_key = {[NODE_SEEN] = {{"node_id", KEY_UUID}},
		[NODE_STEPS] = {{"node_id", KEY_UUID}, {"told_us", KEY_U64}},
		[NODE_ENDED] = {{"account_id", KEY_UUID}},
		[NODE_REQUEST] = {{"process_id", KEY_UUID}, {"number", KEY_U64}},
		[NODE_CHALLENGE] = {{"token", KEY_BYTES}},
		[NODE_UNLOCKED] = {{"account_id", KEY_UUID}},
		[NODE_NOTICE] = {{"finding", KEY_BYTES}}},
	.rows = {[NODE_SEEN] = &node_row,
		[NODE_STEPS] = &node_steps_row,
		[NODE_ENDED] = &node_ended_row,
		[NODE_REQUEST] = &node_request_row,
		[NODE_CHALLENGE] = &node_challenge_row,
		[NODE_UNLOCKED] = &node_unlocked_row,
		[NODE_NOTICE] = &node_notice_row},
	.ttl_s = 86400,
	.short_lived = true,
};

static struct slice key_numbered(
	struct arena *arena, enum node_row_kind kind, struct uuid id, uint64_t number)
{
	struct buf key = buf_in(arena);
	buf_u8(&key, (uint8_t)kind);
	buf_append(&key, uuid_as_slice(&id));
	buf_u64(&key, number);
	return buf_as_slice(&key);
}

struct slice key_node_steps(struct arena *arena, struct uuid node, uint64_t us)
{
	return key_numbered(arena, NODE_STEPS, node, us);
}

struct slice key_node_request(struct arena *arena, struct uuid process, uint64_t number)
{
	return key_numbered(arena, NODE_REQUEST, process, number);
}
