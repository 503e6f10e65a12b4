/* Columns, tables and keys of schema/message.h. */

#include "storage/schema/message.h"
#include "storage/schema/account.h"
#include "storage/schema/content.h"
#include "base/keyed_hash.h"

/* clang-format off */
ROW(mailbox_message_row, mailbox_message,
	COLUMN(mailbox_message, modseq, COLUMN_U64),
	COLUMN(mailbox_message, message_id, COLUMN_UUID),
	COLUMN(mailbox_message, blob_id, COLUMN_UUID),
	COLUMN(mailbox_message, flags, COLUMN_U16),
	COLUMN(mailbox_message, keywords, COLUMN_BYTES),
	COLUMN(mailbox_message, internal_date_us, COLUMN_U64),
	COLUMN(mailbox_message, save_date_us, COLUMN_U64),
	COLUMN(mailbox_message, size, COLUMN_U64),
	COLUMN(mailbox_message, header_length, COLUMN_U32),
	COLUMN(mailbox_message, first_uidvalidity, COLUMN_U32),
	COLUMN(mailbox_message, first_uid, COLUMN_U32),
	COLUMN(mailbox_message, thread_id, COLUMN_UUID));

ROW(mailbox_map_row, mailbox_map,
	COLUMN(mailbox_map, as_of, COLUMN_U64),
	COLUMN(mailbox_map, chunk, COLUMN_BYTES));

ROW(message_summary_row, message_summary_columns,
	COLUMN(message_summary_columns, account_id, COLUMN_UUID),
	COLUMN(message_summary_columns, blob_id, COLUMN_UUID),
	COLUMN(message_summary_columns, size, COLUMN_U64),
	COLUMN(message_summary_columns, header_length, COLUMN_U32),
	COLUMN(message_summary_columns, envelope, COLUMN_BYTES),
	COLUMN(message_summary_columns, body, COLUMN_BYTES),
	COLUMN(message_summary_columns, bodystructure, COLUMN_BYTES),
	COLUMN(message_summary_columns, sent_at, COLUMN_U64),
	COLUMN(message_summary_columns, sha256, COLUMN_BYTES),
	COLUMN(message_summary_columns, smtp_envelope, COLUMN_BYTES),
	COLUMN(message_summary_columns, format, COLUMN_U16),
	COLUMN(message_summary_columns, name_hash, COLUMN_U64),
	COLUMN(message_summary_columns, has_attachment, COLUMN_U8),
	COLUMN(message_summary_columns, details, COLUMN_BYTES),
	COLUMN(message_summary_columns, origin_id, COLUMN_UUID));

ROW(content_hold_row, content_hold,
	COLUMN(content_hold, until_us, COLUMN_U64),
	COLUMN(content_hold, sha256, COLUMN_BYTES));

ROW(message_location_row, message_location,
	COLUMN(message_location, modseq, COLUMN_U64));

ROW(message_deletion_row, message_deletion,
	COLUMN(message_deletion, modseq, COLUMN_U64),
	COLUMN(message_deletion, account_id, COLUMN_UUID),
	COLUMN(message_deletion, blob_id, COLUMN_UUID),
	COLUMN(message_deletion, mailbox_id, COLUMN_UUID),
	COLUMN(message_deletion, path, COLUMN_TEXT),
	COLUMN(message_deletion, internal_date_us, COLUMN_U64),
	COLUMN(message_deletion, flags, COLUMN_U16),
	COLUMN(message_deletion, in_vault, COLUMN_U8),
	COLUMN(message_deletion, state, COLUMN_U8),
	COLUMN(message_deletion, known_modseq, COLUMN_U64),
	COLUMN(message_deletion, keywords, COLUMN_BYTES),
	OPTIONAL_COLUMN(message_deletion, deleted_us));

ROW(message_blocks_row, message_blocks,
	COLUMN(message_blocks, size, COLUMN_U64),
	COLUMN(message_blocks, sums, COLUMN_BYTES));

ROW(message_content_row, message_content,
	COLUMN(message_content, sha256, COLUMN_BYTES),
	COLUMN(message_content, bytes, COLUMN_BYTES));

ROW(message_name_row, message_name,
	COLUMN(message_name, operation_id, COLUMN_UUID));

ROW(vault_row, vault,
	COLUMN(vault, modseq, COLUMN_U64),
	OPTIONAL_COLUMN(vault, deleted_us));

ROW(shared_to_row, shared_to,
	COLUMN(shared_to, modseq, COLUMN_U64));
/* clang-format on */

const struct table mailbox_message_table = {
	.name = "mailbox_message",
	.id = 4,
	.kind = TABLE_PLAIN,
	.partition = {{"mailbox_id", KEY_UUID}, {"bucket", KEY_U32}},
	.row_key = {{{"uid", KEY_U32}}},
	.rows = {&mailbox_message_row},
};

const struct table mailbox_map_table = {
	.name = "mailbox_map",
	.id = 5,
	.kind = TABLE_PLAIN,
	.partition = {{"mailbox_id", KEY_UUID}},
	.row_key = {{{"chunk", KEY_U32}}},
	.rows = {&mailbox_map_row},
};

const struct table message_table = {
	.name = "message",
	.id = 6,
	.kind = TABLE_PLAIN,
	.partition = {{"message_id", KEY_UUID}},
	.row_key = {[MESSAGE_LOCATION] = {{"mailbox_id", KEY_UUID}, {"uid", KEY_U32}},
		[MESSAGE_SHARER] = {{"sharer_id", KEY_UUID}}},
	.rows = {[MESSAGE_HOLD] = &content_hold_row,
		[MESSAGE_SUMMARY] = &message_summary_row,
		[MESSAGE_LOCATION] = &message_location_row,
		[MESSAGE_DELETION] = &message_deletion_row,
		[MESSAGE_CONTENT] = &message_content_row,
		[MESSAGE_SHARER] = &blob_ref_row,
		[MESSAGE_BLOCKS] = &message_blocks_row},
};

const struct table message_name_table = {
	.name = "message_name",
	.id = 27,
	.kind = TABLE_PLAIN,
	.partition = {{"name_hash", KEY_U64}},
	.row_key = {{{"account_id", KEY_UUID}, {"message_id", KEY_UUID}}},
	.rows = {&message_name_row},
};

const struct table vault_table = {
	.name = "vault",
	.id = 18,
	.kind = TABLE_PLAIN,
	.partition = {{"account_id", KEY_UUID}, {"period", KEY_U32}},
	.row_key = {{{"message_id", KEY_UUID}}},
	.rows = {&vault_row},
	.has_many_deletes = true,
};

const struct table shared_to_table = {
	.name = "shared_to",
	.id = 25,
	.kind = TABLE_PLAIN,
	.partition = {{"grantee_id", KEY_UUID}},
	.row_key = {{{"account_id", KEY_UUID}, {"mailbox_id", KEY_UUID}}},
	.rows = {&shared_to_row},
};

struct slice key_message_bucket(struct arena *arena, struct mailbox_id mailbox, uint32_t uid)
{
	struct buf key = buf_in(arena);
	buf_append(&key, ID_SLICE(mailbox));
	buf_u32(&key, uid >> MAILBOX_MESSAGE_BUCKET_BITS);
	return buf_as_slice(&key);
}

struct slice key_location(struct arena *arena, struct mailbox_id mailbox, uint32_t uid)
{
	struct buf key = buf_in(arena);
	buf_u8(&key, MESSAGE_LOCATION);
	buf_append(&key, ID_SLICE(mailbox));
	buf_u32(&key, uid);
	return buf_as_slice(&key);
}

static struct slice key_of_two(struct arena *arena, struct uuid first, struct uuid second)
{
	struct buf key = buf_in(arena);
	buf_u8(&key, 0);
	buf_append(&key, uuid_as_slice(&first));
	buf_append(&key, uuid_as_slice(&second));
	return buf_as_slice(&key);
}

struct slice key_shared_to(struct arena *arena, struct account_id owner, struct mailbox_id mailbox)
{
	return key_of_two(arena, owner.uuid, mailbox.uuid);
}

size_t keys_message_names(struct arena *arena, uint64_t name_hash, struct slice ret_keys[static 2])
{
	const uint64_t hashes[] = {keyed_hash_u64(name_hash), name_hash};
	for (size_t i = 0; i < ARRAY_SIZE(hashes); i++) {
		struct buf key = buf_in(arena);
		buf_u64(&key, hashes[i]);
		ret_keys[i] = buf_as_slice(&key);
	}
	return hashes[0] == hashes[1] ? 1 : 2;
}

struct slice key_message_names(struct arena *arena, uint64_t name_hash)
{
	struct slice keys[2];
	keys_message_names(arena, name_hash, keys);
	return keys[0];
}

struct slice key_message_name(
	struct arena *arena, struct account_id account, struct message_id message)
{
	return key_of_two(arena, account.uuid, message.uuid);
}

struct slice key_vault(struct arena *arena, struct account_id account, uint64_t modseq)
{
	return key_account(arena, account, (uint32_t)(modseq / VAULT_PERIOD_US));
}
