/* Columns, tables and keys of schema/content.h. */

#include "storage/schema/content.h"
#include "storage/schema/bucket.h"
#include "storage/schema/dirty.h"

/* clang-format off */
ROW(blob_info_row, blob_info,
	COLUMN(blob_info, size, COLUMN_U64),
	COLUMN(blob_info, chunks, COLUMN_U32),
	COLUMN(blob_info, sha256, COLUMN_BYTES),
	COLUMN(blob_info, chunk_bytes, COLUMN_U32),
	COLUMN(blob_info, xxh3, COLUMN_U64),
	OPTIONAL_COLUMN(blob_info, generation));

ROW(blob_chunk_row, blob_chunk,
	COLUMN(blob_chunk, bytes, COLUMN_BYTES));

ROW(blob_ref_row, blob_ref,
	COLUMN(blob_ref, account_id, COLUMN_UUID));

ROW(blob_candidate_row, blob_candidate,
	COLUMN(blob_candidate, blob_id, COLUMN_UUID),
	COLUMN(blob_candidate, account_id, COLUMN_UUID),
	OPTIONAL_COLUMN(blob_candidate, deleted_us));
/* clang-format on */

const struct table blob_table = {
	.name = "blob",
	.id = 7,
	.kind = TABLE_PLAIN,
	.partition = {{"blob_id", KEY_UUID}},
	.row_key = {[BLOB_CHUNK] = {{"chunk", KEY_U32}},
		[BLOB_LATER_CHUNK] = {{"generation", KEY_U64}, {"chunk", KEY_U32}}},
	.rows = {[BLOB_INFO] = &blob_info_row,
		[BLOB_CHUNK] = &blob_chunk_row,
		[BLOB_LATER_CHUNK] = &blob_chunk_row},
	.large_values = true,
};

const struct table blob_ref_table = {
	.name = "blob_ref",
	.id = 8,
	.kind = TABLE_PLAIN,
	.partition = {{"blob_id", KEY_UUID}},
	.row_key = {{{"message_id", KEY_UUID}}},
	.rows = {&blob_ref_row},
};

const struct table blob_candidate_table = {
	.name = "blob_candidate",
	.id = 9,
	.kind = TABLE_PLAIN,
	.partition = {{"shard", KEY_U8}, {"day", KEY_U32}},
	.row_key = {{{"message_id", KEY_UUID}}, {{"message_id", KEY_UUID}}},
	.rows = {[BUCKET_ENTRY] = &blob_candidate_row, [BUCKET_RECEIPT] = &bucket_receipt_row},
	.short_lived = true,
};

struct slice key_blob_chunk(struct arena *arena, uint32_t chunk)
{
	struct buf key = buf_in(arena);
	buf_u8(&key, BLOB_CHUNK);
	buf_u32(&key, chunk);
	return buf_as_slice(&key);
}

struct slice key_blob_chunk_of(struct arena *arena, uint64_t generation, uint32_t chunk)
{
	struct buf key = buf_in(arena);
	if (!generation)
		return key_blob_chunk(arena, chunk);
	buf_u8(&key, BLOB_LATER_CHUNK);
	buf_u64(&key, generation);
	buf_u32(&key, chunk);
	return buf_as_slice(&key);
}

struct slice key_candidates(struct arena *arena, struct message_id message, uint64_t modseq)
{
	return key_shard(
		arena, candidate_shard(message), (uint32_t)(modseq / (86400 * UINT64_C(1000000))));
}

uint8_t candidate_shard(struct message_id message)
{
	return (uint8_t)(message.uuid.bytes[15] % DIRTY_SHARDS);
}
