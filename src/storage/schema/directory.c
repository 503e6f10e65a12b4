/* Columns, tables and keys of schema/directory.h. */

#include "storage/schema/directory.h"

#include <xxhash.h>

/* clang-format off */
ROW(user_row, user,
	COLUMN(user, revision, COLUMN_U32),
	COLUMN(user, account_id, COLUMN_UUID),
	COLUMN(user, state, COLUMN_U8),
	COLUMN(user, password, COLUMN_TEXT),
	COLUMN(user, scram_salt, COLUMN_BYTES),
	COLUMN(user, scram_iterations, COLUMN_U32),
	COLUMN(user, scram_stored_key, COLUMN_BYTES),
	COLUMN(user, scram_server_key, COLUMN_BYTES),
	COLUMN(user, quota_bytes, COLUMN_U64),
	COLUMN(user, quota_count, COLUMN_U64),
	COLUMN(user, created_us, COLUMN_U64),
	COLUMN(user, may_forward, COLUMN_U8),
	COLUMN(user, password_override_us, COLUMN_U64),
	COLUMN(user, disabling_override_us, COLUMN_U64),
	COLUMN(user, move_state, COLUMN_U8),
	COLUMN(user, held_until_us, COLUMN_U64),
	COLUMN(user, successor_since_us, COLUMN_U64),
	COLUMN(user, has_confirmed_rights, COLUMN_U8),
	COLUMN(user, was_renamed, COLUMN_U8),
	COLUMN(user, has_left, COLUMN_U8),
	COLUMN(user, is_locked, COLUMN_U8),
	COLUMN(user, former_account, COLUMN_UUID),
	COLUMN(user, renamed_from, COLUMN_TEXT),
	COLUMN(user, renamed_us, COLUMN_U64),
	COLUMN(user, send_as, COLUMN_BYTES),
	COLUMN(user, is_locked_down, COLUMN_U8),
	COLUMN(user, shares_revoked_us, COLUMN_U64));

ROW(domain_row, domain,
	COLUMN(domain, revision, COLUMN_U32),
	COLUMN(domain, state, COLUMN_U8),
	COLUMN(domain, quota_bytes, COLUMN_U64),
	COLUMN(domain, quota_count, COLUMN_U64),
	COLUMN(domain, created_us, COLUMN_U64),
	COLUMN(domain, salt_key, COLUMN_U64),
	COLUMN(domain, srs_key, COLUMN_UUID),
	COLUMN(domain, alias_of, COLUMN_BYTES),
	COLUMN(domain, patterns, COLUMN_BYTES),
	COLUMN(domain, may_have_aliases, COLUMN_U8),
	COLUMN(domain, is_on_old_server, COLUMN_U8),
	COLUMN(domain, tenant, COLUMN_TEXT),
	COLUMN(domain, is_elsewhere, COLUMN_U8),
	COLUMN(domain, is_leaving, COLUMN_U8),
	COLUMN(domain, owned_since, COLUMN_U32),
	OPTIONAL_COLUMN(domain, released_by),
	OPTIONAL_COLUMN(domain, requires_two_step),
	OPTIONAL_COLUMN(domain, acquired_us));

ROW(alias_row, alias,
	COLUMN(alias, revision, COLUMN_U32),
	COLUMN(alias, state, COLUMN_U8),
	COLUMN(alias, targets, COLUMN_BYTES),
	COLUMN(alias, is_group, COLUMN_U8),
	COLUMN(alias, writers, COLUMN_U8),
	COLUMN(alias, forbids_send_as, COLUMN_U8),
	OPTIONAL_COLUMN(alias, successor_since_us));

ROW(tenant_row, tenant,
	COLUMN(tenant, revision, COLUMN_U32),
	COLUMN(tenant, state, COLUMN_U8),
	COLUMN(tenant, id, COLUMN_UUID),
	COLUMN(tenant, domains, COLUMN_TEXT),
	COLUMN(tenant, max_users, COLUMN_U64),
	COLUMN(tenant, daily_recipients, COLUMN_U64),
	COLUMN(tenant, is_suspended, COLUMN_U8),
	COLUMN(tenant, cap_bytes, COLUMN_U64),
	COLUMN(tenant, cap_count, COLUMN_U64),
	COLUMN(tenant, route, COLUMN_TEXT),
	COLUMN(tenant, administrators, COLUMN_BYTES));

ROW(directory_row, directory,
	COLUMN(directory, account_id, COLUMN_UUID));
/* clang-format on */

const struct table user_table = {
	.name = "user",
	.id = 12,
	.kind = TABLE_CAS,
	.partition = {{"address", KEY_BYTES}},
	.static_row = &user_row,
	.condition_columns = 1,
	.is_global = true,
};

const struct table user_override_table = {
	.name = "user_override",
	.id = 81,
	.kind = TABLE_PLAIN,
	.partition = {{"address", KEY_BYTES}},
	.rows = {[OVERRIDE_PASSWORD] = &user_row, [OVERRIDE_DISABLING] = &user_row},
	.is_global = true,
};

const struct table domain_table = {
	.name = "domain",
	.id = 13,
	.kind = TABLE_CAS,
	.partition = {{"name", KEY_BYTES}},
	.static_row = &domain_row,
	.condition_columns = 1,
	.is_global = true,
};

const struct table alias_table = {
	.name = "alias",
	.id = 14,
	.kind = TABLE_CAS,
	.partition = {{"address", KEY_BYTES}},
	.static_row = &alias_row,
	.condition_columns = 1,
	.is_global = true,
};

const struct table tenant_table = {
	.name = "tenant",
	.id = 170,
	.kind = TABLE_CAS,
	.partition = {{"name", KEY_BYTES}},
	.static_row = &tenant_row,
	.condition_columns = 1,
	.is_global = true,
};

const struct table directory_table = {
	.name = "directory",
	.id = 15,
	.kind = TABLE_PLAIN,
	.partition = {{"kind", KEY_U8}, {"shard", KEY_U8}},
	.row_key = {{{"name", KEY_BYTES}}},
	.rows = {&directory_row},
	.is_global = true,
};

struct slice key_directory_shard(struct arena *arena, enum directory_kind kind, uint8_t shard)
{
	struct buf key = buf_in(arena);
	buf_u8(&key, (uint8_t)kind);
	buf_u8(&key, shard);
	return buf_as_slice(&key);
}

struct slice key_directory(struct arena *arena, enum directory_kind kind, struct slice name)
{
	uint8_t shard = (uint8_t)(XXH64(name.ptr, name.len, 0) % DIRECTORY_SHARDS);
	return key_directory_shard(arena, kind, shard);
}
