/* Columns, tables and keys of schema/import.h. */

#include "storage/schema/import.h"

/* clang-format off */
ROW(imported_source_row, imported_source,
	COLUMN(imported_source, host, COLUMN_TEXT),
	COLUMN(imported_source, user, COLUMN_TEXT),
	COLUMN(imported_source, mailbox, COLUMN_TEXT),
	COLUMN(imported_source, uidvalidity, COLUMN_U32),
	COLUMN(imported_source, mailbox_id, COLUMN_UUID),
	COLUMN(imported_source, has_rights, COLUMN_U8),
	COLUMN(imported_source, rights, COLUMN_BYTES));

ROW(imported_message_row, imported_message,
	COLUMN(imported_message, mailbox_id, COLUMN_UUID),
	COLUMN(imported_message, uidvalidity, COLUMN_U32),
	COLUMN(imported_message, uid, COLUMN_U32),
	COLUMN(imported_message, sha256, COLUMN_BYTES),
	COLUMN(imported_message, size, COLUMN_U64),
	COLUMN(imported_message, flags, COLUMN_TEXT),
	COLUMN(imported_message, received_us, COLUMN_U64));

ROW(import_progress_row, import_progress,
	COLUMN(import_progress, run, COLUMN_UUID),
	COLUMN(import_progress, old_name, COLUMN_TEXT),
	COLUMN(import_progress, state, COLUMN_U8),
	COLUMN(import_progress, total, COLUMN_U64),
	COLUMN(import_progress, counts, COLUMN_BYTES),
	COLUMN(import_progress, cursor, COLUMN_BYTES),
	COLUMN(import_progress, finding_count, COLUMN_U32),
	COLUMN(import_progress, trouble, COLUMN_BYTES),
	COLUMN(import_progress, is_throttled, COLUMN_U8),
	COLUMN(import_progress, troubled_since_us, COLUMN_U64),
	COLUMN(import_progress, retry_us, COLUMN_U64),
	COLUMN(import_progress, host, COLUMN_BYTES),
	COLUMN(import_progress, is_partial, COLUMN_U8));

ROW(import_progress_finding_row, import_progress_finding,
	COLUMN(import_progress_finding, what, COLUMN_U8),
	COLUMN(import_progress_finding, folder, COLUMN_BYTES),
	COLUMN(import_progress_finding, uid, COLUMN_U32),
	COLUMN(import_progress_finding, date_us, COLUMN_U64),
	COLUMN(import_progress_finding, reason, COLUMN_BYTES));
/* clang-format on */

const struct table import_progress_table = {
	.name = "import_progress",
	.id = 187,
	.kind = TABLE_PLAIN,
	.partition = {{"account_id", KEY_UUID}},
	.row_key = {[IMPORT_PROGRESS_FINDING] = {{"number", KEY_U32}}},
	.rows = {[IMPORT_PROGRESS_STATE] = &import_progress_row,
		[IMPORT_PROGRESS_FINDING] = &import_progress_finding_row},
	.has_many_deletes = true,
};

const struct table imported_table = {
	.name = "imported",
	.id = 26,
	.kind = TABLE_PLAIN,
	.partition = {{"account_id", KEY_UUID}, {"source_id", KEY_UUID}},
	.row_key = {[IMPORTED_SOURCE] = {{"id", KEY_UUID}},
		[IMPORTED_MESSAGE] = {{"source_uidvalidity", KEY_U32}, {"source_uid", KEY_U32}}},
	.rows = {[IMPORTED_SOURCE] = &imported_source_row,
		[IMPORTED_MESSAGE] = &imported_message_row},
	.has_many_deletes = true,
};

struct slice key_imported(struct arena *arena, struct account_id account, struct uuid source)
{
	struct buf key = buf_in(arena);
	buf_append(&key, ID_SLICE(account));
	buf_append(&key, uuid_as_slice(&source));
	return buf_as_slice(&key);
}

struct slice key_imported_message(struct arena *arena, uint32_t uidvalidity, uint32_t uid)
{
	struct buf key = buf_in(arena);
	buf_u8(&key, IMPORTED_MESSAGE);
	buf_u32(&key, uidvalidity);
	buf_u32(&key, uid);
	return buf_as_slice(&key);
}
