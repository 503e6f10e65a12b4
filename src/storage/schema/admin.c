/* Columns, tables and keys of schema/admin.h. */

#include "storage/schema/admin.h"
#include "storage/schema/features.h"
#include "storage/schema/installation.h"

/* clang-format off */
ROW(admin_token_row, admin_token,
	COLUMN(admin_token, hash, COLUMN_BYTES),
	COLUMN(admin_token, name, COLUMN_TEXT),
	COLUMN(admin_token, role, COLUMN_U8),
	COLUMN(admin_token, domain, COLUMN_TEXT),
	COLUMN(admin_token, created_us, COLUMN_U64),
	COLUMN(admin_token, expires_us, COLUMN_U64),
	COLUMN(admin_token, maker, COLUMN_TEXT),
	COLUMN(admin_token, maker_account, COLUMN_UUID),
	COLUMN(admin_token, tenant, COLUMN_TEXT));

ROW(admin_token_use_row, admin_token_use,
	COLUMN(admin_token_use, used_us, COLUMN_U64));

ROW(task_list_row, task_list,
	COLUMN(task_list, revision, COLUMN_U64));

ROW(task_row, task,
	COLUMN(task, kind, COLUMN_TEXT),
	COLUMN(task, subject, COLUMN_TEXT),
	COLUMN(task, rate, COLUMN_U32),
	COLUMN(task, state, COLUMN_U8),
	COLUMN(task, is_cancelling, COLUMN_U8),
	COLUMN(task, created_us, COLUMN_U64),
	COLUMN(task, started_us, COLUMN_U64),
	COLUMN(task, ended_us, COLUMN_U64),
	COLUMN(task, runs, COLUMN_U32),
	COLUMN(task, node_id, COLUMN_UUID),
	COLUMN(task, node, COLUMN_TEXT),
	COLUMN(task, lease, COLUMN_UUID),
	COLUMN(task, lease_until_us, COLUMN_U64),
	COLUMN(task, cursor, COLUMN_BYTES),
	COLUMN(task, counts, COLUMN_BYTES),
	COLUMN(task, findings, COLUMN_TEXT),
	COLUMN(task, findings_left_out, COLUMN_U32),
	COLUMN(task, error, COLUMN_TEXT),
	COLUMN(task, source, COLUMN_TEXT),
	COLUMN(task, input, COLUMN_BYTES),
	COLUMN(task, abandoned, COLUMN_U32),
	COLUMN(task, tenant, COLUMN_UUID));

ROW(installation_row, installation,
	COLUMN(installation, created_us, COLUMN_U64));

ROW(orphan_alarm_row, orphan_alarm,
	COLUMN(orphan_alarm, objects, COLUMN_U64),
	COLUMN(orphan_alarm, orphaned, COLUMN_U64));

ROW(feature_enabled_row, feature_enabled,
	COLUMN(feature_enabled, since_us, COLUMN_U64));

ROW(feature_node_row, feature_node,
	COLUMN(feature_node, supported, COLUMN_U32),
	COLUMN(feature_node, seen_us, COLUMN_U64));
/* clang-format on */

const struct table task_table = {
	.name = "task",
	.id = 19,
	.kind = TABLE_CAS,
	.partition = {{"shard", KEY_U8}, {"data_center", KEY_BYTES}},
	.row_key = {{{"task_id", KEY_UUID}}, [INSTALLATION_ID] = {{"installation_id", KEY_UUID}},
		[FEATURE_ENABLED] = {{"level", KEY_U32}}, [FEATURE_NODE] = {{"node_id", KEY_UUID}}},
	.static_row = &task_list_row,
	.rows = {&task_row, [INSTALLATION_ID] = &installation_row,
		[INSTALLATION_ORPHANS] = &orphan_alarm_row,
		[FEATURE_ENABLED] = &feature_enabled_row, [FEATURE_NODE] = &feature_node_row},
	.condition_columns = 1,
	.no_read_repair = true,
};

const struct table admin_token_table = {
	.name = "admin_token",
	.id = 24,
	.kind = TABLE_PLAIN,
	.partition = {{"shard", KEY_U8}, {"number", KEY_U32}},
	.row_key = {{{"token_id", KEY_UUID}}, {{"token_id", KEY_UUID}}},
	.rows = {&admin_token_row, &admin_token_use_row},
	.is_global = true,
};

struct slice key_tasks(struct arena *arena, struct slice datacenter)
{
	struct buf key = buf_in(arena);
	buf_u8(&key, 0);
	buf_append(&key, datacenter);
	return buf_as_slice(&key);
}
