/* Columns, tables and keys of schema/queue.h. */

#include "storage/schema/queue.h"

/* clang-format off */
ROW(queue_envelope_row, queue_envelope,
	COLUMN(queue_envelope, sender, COLUMN_BYTES),
	COLUMN(queue_envelope, parameters, COLUMN_BYTES),
	COLUMN(queue_envelope, flags, COLUMN_U8),
	COLUMN(queue_envelope, priority, COLUMN_U8),
	COLUMN(queue_envelope, accepted_us, COLUMN_U64),
	COLUMN(queue_envelope, release_us, COLUMN_U64),
	COLUMN(queue_envelope, size, COLUMN_U64),
	COLUMN(queue_envelope, content_id, COLUMN_UUID),
	COLUMN(queue_envelope, group_count, COLUMN_U32),
	COLUMN(queue_envelope, shard, COLUMN_U32),
	COLUMN(queue_envelope, datacenter, COLUMN_BYTES),
	COLUMN(queue_envelope, spam_level, COLUMN_U8),
	COLUMN(queue_envelope, virus_level, COLUMN_U8),
	COLUMN(queue_envelope, submission, COLUMN_UUID),
	COLUMN(queue_envelope, submitter, COLUMN_UUID),
	COLUMN(queue_envelope, login, COLUMN_BYTES),
	COLUMN(queue_envelope, is_user_priority, COLUMN_U8),
	COLUMN(queue_envelope, login_tenant.id, COLUMN_UUID),
	COLUMN(queue_envelope, login_tenant.name, COLUMN_TEXT),
	COLUMN(queue_envelope, sender_tenant, COLUMN_UUID),
	OPTIONAL_COLUMN(queue_envelope, arrived_us));

ROW(queue_content_row, queue_content,
	COLUMN(queue_content, bytes, COLUMN_BYTES));

ROW(queue_recipient_row, queue_recipient,
	COLUMN(queue_recipient, address, COLUMN_BYTES),
	COLUMN(queue_recipient, original, COLUMN_BYTES),
	COLUMN(queue_recipient, parameters, COLUMN_BYTES),
	COLUMN(queue_recipient, account, COLUMN_UUID),
	COLUMN(queue_recipient, once_key, COLUMN_BYTES),
	COLUMN(queue_recipient, state, COLUMN_U8),
	COLUMN(queue_recipient, owes_report, COLUMN_U8),
	COLUMN(queue_recipient, was_warned, COLUMN_U8),
	COLUMN(queue_recipient, doubt, COLUMN_U8),
	COLUMN(queue_recipient, status, COLUMN_BYTES),
	COLUMN(queue_recipient, reply, COLUMN_BYTES),
	COLUMN(queue_recipient, peer, COLUMN_BYTES),
	COLUMN(queue_recipient, is_peer_reply, COLUMN_U8),
	COLUMN(queue_recipient, peer_takes_dsn, COLUMN_U8),
	COLUMN(queue_recipient, folder, COLUMN_BYTES),
	COLUMN(queue_recipient, flags, COLUMN_BYTES),
	COLUMN(queue_recipient, debts, COLUMN_U8),
	COLUMN(queue_recipient, original_tenant, COLUMN_UUID),
	COLUMN(queue_recipient, tenant, COLUMN_UUID),
	OPTIONAL_COLUMN(queue_recipient, forwarder_has_copy));

ROW(queue_group_row, queue_group,
	COLUMN(queue_group, sender, COLUMN_BYTES),
	COLUMN(queue_group, header, COLUMN_BYTES),
	COLUMN(queue_group, recipients, COLUMN_BYTES),
	COLUMN(queue_group, due_us, COLUMN_U64),
	COLUMN(queue_group, attempt_us, COLUMN_U64),
	COLUMN(queue_group, attempts, COLUMN_U32),
	COLUMN(queue_group, events, COLUMN_U32),
	COLUMN(queue_group, control_version, COLUMN_U64),
	COLUMN(queue_group, is_sending, COLUMN_U8),
	COLUMN(queue_group, route, COLUMN_BYTES),
	COLUMN(queue_group, epoch, COLUMN_U64),
	COLUMN(queue_group, crashes, COLUMN_U8),
	COLUMN(queue_group, forwarder, COLUMN_UUID),
	COLUMN(queue_group, forwarder_address, COLUMN_BYTES),
	COLUMN(queue_group, via, COLUMN_BYTES),
	COLUMN(queue_group, flow, COLUMN_BYTES),
	COLUMN(queue_group, is_suspended, COLUMN_U8),
	COLUMN(queue_group, owner_tenant.id, COLUMN_UUID),
	COLUMN(queue_group, owner_tenant.name, COLUMN_TEXT));

ROW(queue_control_row, queue_control,
	COLUMN(queue_control, order, COLUMN_U8),
	COLUMN(queue_control, is_restored, COLUMN_U8),
	COLUMN(queue_control, exceptions, COLUMN_BYTES),
	COLUMN(queue_control, is_for_login, COLUMN_U8),
	COLUMN(queue_control, held_by, COLUMN_UUID));

ROW(queue_entry_row, queue_entry,
	COLUMN(queue_entry, sender, COLUMN_BYTES),
	COLUMN(queue_entry, recipient, COLUMN_BYTES),
	COLUMN(queue_entry, priority, COLUMN_U8),
	COLUMN(queue_entry, started_in, COLUMN_U64),
	COLUMN(queue_entry, written_us, COLUMN_U64),
	COLUMN(queue_entry, route, COLUMN_BYTES),
	COLUMN(queue_entry, flow, COLUMN_BYTES),
	COLUMN(queue_entry, is_user_priority, COLUMN_U8));

ROW(queue_shard_row, queue_shard,
	COLUMN(queue_shard, revision, COLUMN_U64),
	COLUMN(queue_shard, owner, COLUMN_UUID),
	COLUMN(queue_shard, owner_name, COLUMN_BYTES),
	COLUMN(queue_shard, epoch, COLUMN_U64),
	COLUMN(queue_shard, renewals, COLUMN_U64),
	COLUMN(queue_shard, clock_us, COLUMN_U64),
	COLUMN(queue_shard, wall_us, COLUMN_U64),
	COLUMN(queue_shard, low, COLUMN_U32),
	COLUMN(queue_shard, dropped, COLUMN_U32),
	COLUMN(queue_shard, is_empty, COLUMN_U8),
	COLUMN(queue_shard, commands, COLUMN_BYTES));

ROW(queue_event_row, queue_event,
	COLUMN(queue_event, at_us, COLUMN_U64),
	COLUMN(queue_event, node, COLUMN_BYTES),
	COLUMN(queue_event, attempt, COLUMN_U32),
	COLUMN(queue_event, tls, COLUMN_BYTES),
	COLUMN(queue_event, recipients, COLUMN_BYTES),
	COLUMN(queue_event, login, COLUMN_BYTES));

ROW(queue_link_row, queue_link,
	COLUMN(queue_link, unused, COLUMN_U8));
/* clang-format on */

const struct table queue_mail_table = {
	.name = "queue_mail",
	.id = 35,
	.kind = TABLE_PLAIN,
	.partition = {{"mail_id", KEY_UUID}},
	.row_key = {[QUEUE_GROUP] = {{"number", KEY_U32}}, [QUEUE_CONTROL] = {{"number", KEY_U32}}},
	.rows = {[QUEUE_ENVELOPE] = &queue_envelope_row,
		[QUEUE_CONTENT] = &queue_content_row,
		[QUEUE_GROUP] = &queue_group_row,
		[QUEUE_CONTROL] = &queue_control_row},
};

const struct table queue_slot_table = {
	.name = "queue_slot",
	.id = 36,
	.kind = TABLE_PLAIN,
	.partition = {{"shard", KEY_U32}, {"slot", KEY_U32}, {"data_center", KEY_BYTES}},
	.row_key = {{{"due_us", KEY_U64}, {"mail_id", KEY_UUID}, {"number", KEY_U32}}},
	.rows = {&queue_entry_row},
	.short_lived = true,
};

const struct table queue_shard_table = {
	.name = "queue_shard",
	.id = 37,
	.kind = TABLE_CAS,
	.partition = {{"shard", KEY_U32}, {"data_center", KEY_BYTES}},
	.static_row = &queue_shard_row,
	.condition_columns = 1,
	.has_home = true,
};

const struct table queue_event_table = {
	.name = "queue_event",
	.id = 38,
	.kind = TABLE_PLAIN,
	.partition = {{"id", KEY_UUID}},
	.row_key = {[QUEUE_EVENT] = {{"group_number", KEY_U32}, {"number", KEY_U32}},
		[QUEUE_LINK] = {{"mail_id", KEY_UUID}}},
	.rows = {[QUEUE_EVENT] = &queue_event_row, [QUEUE_LINK] = &queue_link_row},
	.ttl_s = 7 * 86400,
};

struct slice key_queue_group(struct arena *arena, enum queue_row_kind kind, uint32_t group)
{
	struct buf key = buf_in(arena);
	buf_u8(&key, (uint8_t)kind);
	buf_u32(&key, group);
	return buf_as_slice(&key);
}

struct slice key_queue_shard(struct arena *arena, uint32_t shard, struct slice datacenter)
{
	struct buf key = buf_in(arena);
	buf_u32(&key, shard);
	buf_append(&key, datacenter);
	return buf_as_slice(&key);
}

struct slice key_queue_slot(
	struct arena *arena, uint32_t shard, uint32_t slot, struct slice datacenter)
{
	struct buf key = buf_in(arena);
	buf_u32(&key, shard);
	buf_u32(&key, slot);
	buf_append(&key, datacenter);
	return buf_as_slice(&key);
}

struct slice key_queue_entry(struct arena *arena, uint64_t due_us, struct uuid mail, uint32_t group)
{
	struct buf key = buf_in(arena);
	buf_u8(&key, 0);
	buf_u64(&key, due_us);
	buf_append(&key, uuid_as_slice(&mail));
	buf_u32(&key, group);
	return buf_as_slice(&key);
}

struct slice key_queue_event(struct arena *arena, uint32_t group, uint32_t number)
{
	struct buf key = buf_in(arena);
	buf_u8(&key, QUEUE_EVENT);
	buf_u32(&key, group);
	buf_u32(&key, number);
	return buf_as_slice(&key);
}
