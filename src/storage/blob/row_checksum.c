#include "storage/blob/row_checksum.h"

#include "storage/engine/rows.h"
#include "storage/blob/seal.h"
#include "storage/schema/content.h"
#include "storage/schema/message.h"

/* Shared content is verified against at most this many of the messages that share it. One is
 * enough, but some may have lost their rows. */
#define SHARERS_TRIED 8

static struct error *read_row(struct op *op, struct engine *engine, struct slice message,
	enum message_row_kind kind, void *ret_row, bool *ret_found)
{
	return rows_get_unless_damaged(engine, op, &message_table, message,
		key_kind_row(&op->arena, kind), message_table.rows[kind], ret_found, ret_row);
}

static bool has_checksum(struct slice first, struct slice second, struct slice sha256)
{
	uint8_t digest[SHA256_SIZE];
	struct sha256 *hash = sha256_new();
	sha256_add(hash, first);
	sha256_add(hash, second);
	sha256_end(hash, digest);
	return slice_equal(slice_of(digest, sizeof(digest)), sha256);
}

/* Verifies shared content against the checksum of a message that shares it. The checksum covers
 * that message's own part followed by the shared content. */
static struct error *matches_sharer(struct op *op, struct engine *engine, struct blob_id id,
	struct slice bytes, bool *ret_matches)
{
	struct engine_rows refs;
	*ret_matches = false;
	TRY(engine_scan(engine, op, &blob_ref_table, key_id(&op->arena, id.uuid), SLICE_NONE,
		SLICE_NONE, SHARERS_TRIED, false, READ_NORMAL, &refs));
	for (size_t i = 0; i < refs.count && !*ret_matches; i++) {
		struct slice message = slice_from(refs.rows[i].key, 1);
		struct message_summary_columns summary;
		struct message_content own;
		bool found;
		TRY(read_row(op, engine, message, MESSAGE_SUMMARY, &summary, &found));
		if (found)
			TRY(read_row(op, engine, message, MESSAGE_CONTENT, &own, &found));
		*ret_matches = found && has_checksum(own.bytes, bytes, summary.sha256);
	}
	return NULL;
}

/* Verifies sealed content. A header without a salt has the content's checksum, which must equal
 * `expected` unless that is empty because no row has it. Only unencrypted frames are opened here,
 * because encrypted ones are authenticated at every read. */
static struct error *matches_sealed(struct op *op, struct blob_id id, struct slice bytes,
	struct slice expected, bool *ret_matches)
{
	struct seal_header header;
	struct slice content;
	size_t missing;
	TRY(seal_read_header(op, bytes, &header, &missing));
	*ret_matches = !missing && (!expected.len || !header.sha256.len ||
					   slice_equal(header.sha256, expected));
	if (!*ret_matches || header.is_encrypted)
		return NULL;
	struct seal_span span = seal_span_of(&header, 0, header.size);
	TRY(seal_open(op, &(struct seal_keys){0}, id, &header, &span, slice_from(bytes, span.from),
		&content));
	*ret_matches = has_checksum(SLICE(""), content, header.sha256);
	return NULL;
}

struct error *row_checksum_verify(
	struct op *op, struct engine *engine, struct blob_id id, struct slice bytes)
{
	const struct slice partition = key_id(&op->arena, id.uuid);
	struct message_summary_columns summary;
	struct content_hold hold;
	bool is_message, is_held = false;
	TRY(read_row(op, engine, partition, MESSAGE_SUMMARY, &summary, &is_message));
	if (!is_message)
		TRY(read_row(op, engine, partition, MESSAGE_HOLD, &hold, &is_held));
	const struct slice expected = is_message ? summary.sha256
				      : is_held  ? hold.sha256
						 : SLICE_NONE;

	/* Held content from before feature level 8 has no checksum, and an upload's checksum is
	 * stored elsewhere. Such content is accepted here, and its readers verify what they can. */
	if (!expected.len && !is_message && (is_held || op->accepts_no_checksum) &&
		!seal_has_magic(bytes))
		return NULL;

	bool matches = expected.len && has_checksum(SLICE(""), bytes, expected);
	if (!is_message && !is_held)
		TRY(matches_sharer(op, engine, id, bytes, &matches));
	if (!matches && seal_has_magic(bytes))
		TRY(matches_sealed(op, id, bytes, expected, &matches));
	return matches ? NULL
		       : op_fail(op, ERR_CORRUPT,
				 "content %s has no checksum metadata and matches no checksum in "
				 "the rows",
				 uuid_text(&op->arena, id.uuid));
}
