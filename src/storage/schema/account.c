/* Columns, tables and keys of schema/account.h. */

#include "storage/schema/account.h"

/* clang-format off */
ROW(account_static_row, account_static,
	COLUMN(account_static, modseq, COLUMN_U64),
	COLUMN(account_static, epoch, COLUMN_U32),
	COLUMN(account_static, applied, COLUMN_U64),
	COLUMN(account_static, trimmed, COLUMN_U64),
	COLUMN(account_static, mapped, COLUMN_U64),
	COLUMN(account_static, used_bytes, COLUMN_U64),
	COLUMN(account_static, used_count, COLUMN_U32),
	COLUMN(account_static, uidvalidity_last, COLUMN_U32),
	COLUMN(account_static, segment, COLUMN_U32),
	COLUMN(account_static, segment_entries, COLUMN_U32),
	COLUMN(account_static, address, COLUMN_TEXT),
	COLUMN(account_static, oldest_change, COLUMN_U64),
	COLUMN(account_static, home, COLUMN_TEXT),
	COLUMN(account_static, is_given_nothing, COLUMN_U8),
	COLUMN(account_static, date_periods, COLUMN_BYTES),
	COLUMN(account_static, data_version, COLUMN_U8),
	COLUMN(account_static, checkpoint, COLUMN_U64),
	COLUMN(account_static, orders, COLUMN_U64),
	COLUMN(account_static, moved_to, COLUMN_U8),
	COLUMN(account_static, is_closed, COLUMN_U8),
	COLUMN(account_static, merge, COLUMN_BYTES),
	COLUMN(account_static, kept_uidvalidities, COLUMN_BYTES),
	COLUMN(account_static, mover, COLUMN_UUID));

ROW(account_mailbox_row, account_mailbox,
	COLUMN(account_mailbox, path, COLUMN_TEXT),
	COLUMN(account_mailbox, uidvalidity, COLUMN_U32),
	COLUMN(account_mailbox, uidnext, COLUMN_U32),
	COLUMN(account_mailbox, highest_modseq, COLUMN_U64),
	COLUMN(account_mailbox, messages, COLUMN_U32),
	COLUMN(account_mailbox, unseen, COLUMN_U32),
	COLUMN(account_mailbox, deleted, COLUMN_U32),
	COLUMN(account_mailbox, bytes, COLUMN_U64),
	COLUMN(account_mailbox, deleted_bytes, COLUMN_U64),
	COLUMN(account_mailbox, keywords, COLUMN_BYTES),
	COLUMN(account_mailbox, special_use, COLUMN_U32),
	COLUMN(account_mailbox, created_modseq, COLUMN_U64),
	COLUMN(account_mailbox, deleted_modseq, COLUMN_U64),
	COLUMN(account_mailbox, acl, COLUMN_BYTES),
	COLUMN(account_mailbox, former_uidvalidities, COLUMN_BYTES),
	COLUMN(account_mailbox, uidl_validity, COLUMN_U32),
	COLUMN(account_mailbox, is_uidvalidity_shared, COLUMN_U8),
	COLUMN(account_mailbox, reserved_uids, COLUMN_U32),
	COLUMN(account_mailbox, foreign_modseq, COLUMN_U64),
	COLUMN(account_mailbox, uid_gaps, COLUMN_BYTES));

ROW(account_log_row, account_log,
	COLUMN(account_log, operation_id, COLUMN_UUID),
	COLUMN(account_log, previous, COLUMN_U64),
	COLUMN(account_log, once_key, COLUMN_BYTES),
	COLUMN(account_log, entry, COLUMN_BYTES),
	COLUMN(account_log, has_local_content, COLUMN_U8));

ROW(account_intent_row, account_intent,
	COLUMN(account_intent, kind, COLUMN_U8),
	COLUMN(account_intent, detail, COLUMN_BYTES));

ROW(account_subscription_row, account_subscription,
	COLUMN(account_subscription, modseq, COLUMN_U64));

ROW(account_annotation_row, account_annotation,
	COLUMN(account_annotation, modseq, COLUMN_U64),
	COLUMN(account_annotation, value, COLUMN_BYTES));

ROW(idempotency_row, once,
	COLUMN(once, operation_id, COLUMN_UUID),
	COLUMN(once, released, COLUMN_U8),
	COLUMN(once, modseq, COLUMN_U64),
	COLUMN(once, mailbox_id, COLUMN_UUID),
	COLUMN(once, uid, COLUMN_U32),
	COLUMN(once, uidvalidity, COLUMN_U32),
	COLUMN(once, message_id, COLUMN_UUID));
/* clang-format on */

const struct table account_table = {
	.name = "account",
	.id = 1,
	.kind = TABLE_CAS,
	.has_home = true,
	.partition = {{"account_id", KEY_UUID}, {"epoch", KEY_U32}},
	.row_key = {[ACCOUNT_MAILBOX] = {{"mailbox_id", KEY_UUID}},
		[ACCOUNT_LOG] = {{"modseq", KEY_U64}},
		[ACCOUNT_INTENT] = {{"operation_id", KEY_UUID}},
		[ACCOUNT_SUBSCRIPTION] = {{"name", KEY_BYTES}},
		[ACCOUNT_ANNOTATION] = {{"mailbox_id", KEY_UUID}, {"name", KEY_BYTES}}},
	.static_row = &account_static_row,
	.rows = {[ACCOUNT_MAILBOX] = &account_mailbox_row,
		[ACCOUNT_LOG] = &account_log_row,
		[ACCOUNT_INTENT] = &account_intent_row,
		[ACCOUNT_SUBSCRIPTION] = &account_subscription_row,
		[ACCOUNT_ANNOTATION] = &account_annotation_row},
	.condition_columns = 2,
	.no_read_repair = true,
};

const struct table account_log_table = {
	.name = "account_log",
	.id = 2,
	.kind = TABLE_PLAIN,
	.partition = {{"account_id", KEY_UUID}, {"segment", KEY_U32}},
	.row_key = {{{"modseq", KEY_U64}}},
	.rows = {&account_log_row},
	.ttl_s = 60 * 86400,
};

const struct table idempotency_table = {
	.name = "once",
	.id = 3,
	.kind = TABLE_PLAIN,
	.partition = {{"account_id", KEY_UUID}, {"key", KEY_BYTES}},
	.rows = {&idempotency_row},
	.ttl_s = 7 * 86400,
};

struct slice key_account(struct arena *arena, struct account_id account, uint32_t epoch)
{
	struct buf key = buf_in(arena);
	buf_append(&key, ID_SLICE(account));
	buf_u32(&key, epoch);
	return buf_as_slice(&key);
}

struct slice key_account_row(struct arena *arena, enum account_row_kind kind, struct slice id)
{
	struct buf key = buf_in(arena);
	buf_u8(&key, (uint8_t)kind);
	buf_append(&key, id);
	return buf_as_slice(&key);
}

struct slice key_annotation(struct arena *arena, struct mailbox_id mailbox, struct slice name)
{
	struct buf key = buf_in(arena);
	buf_u8(&key, ACCOUNT_ANNOTATION);
	buf_append(&key, ID_SLICE(mailbox));
	buf_append(&key, name);
	return buf_as_slice(&key);
}

struct slice key_account_log(struct arena *arena, uint64_t modseq)
{
	struct buf key = buf_in(arena);
	buf_u8(&key, ACCOUNT_LOG);
	buf_u64(&key, modseq);
	return buf_as_slice(&key);
}

struct slice key_log_segment(struct arena *arena, struct account_id account, uint32_t segment)
{
	return key_account(arena, account, segment);
}

struct slice key_idempotency(struct arena *arena, struct account_id account, struct slice once_key)
{
	struct buf key = buf_in(arena);
	buf_append(&key, ID_SLICE(account));
	buf_append(&key, once_key);
	return buf_as_slice(&key);
}
