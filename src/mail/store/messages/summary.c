/* Reads and writes message summaries. A summary does not change what it says about a message, so a
 * read for display may use the cache or a relaxed read. A missing or damaged summary is rebuilt
 * from the content and written back. The preview, references, list fields and part map are stored
 * together as the details, which are encrypted like the content. */

#include "mail/store/internal.h"

#include "base/byte_cache.h"
#include "base/metric.h"
#include "format/header.h"
#include "base/clock.h"
#include "base/digest.h"
#include "base/log.h"
#include "storage/blob/blob_sealed.h"
#include "storage/engine/sites.h"
#include "mail/store/messages/details.h"
#include "format/part_map.h"

METRIC_COUNTER(summaries_hit, "summary_cache_hits_total", "Summary cache hits");
METRIC_COUNTER(summaries_missed, "summary_cache_misses_total", "Summary cache misses");

/* The first byte of the details. It also distinguishes them from an encrypted value. */
#define DETAILS_FORMAT 1

static struct error *read_summary_row(struct op *op, struct mail_store *store,
	const struct message *message, enum read_level level, bool *ret_found,
	struct message_summary_columns *ret_columns, struct slice *ret_row)
{
	struct engine_row row;
	TRY(engine_get(store->engine, op, &message_table, key_id(&op->arena, message->id.uuid),
		key_kind_row(&op->arena, MESSAGE_SUMMARY), level, ret_found, &row));
	if (!*ret_found)
		return NULL;
	struct error *err = row_decode(op, &message_summary_row, row.value, ret_columns);
	*ret_row = row.value;
	/* A damaged summary counts as missing. All of it but the SMTP envelope can be rebuilt from
	 * the content. */
	*ret_found = !err;
	return err && err->kind == ERR_CORRUPT ? NULL : err;
}

/* A valid summary always has an ENVELOPE and a BODYSTRUCTURE. */
static bool is_usable(bool found, const struct message_summary_columns *columns)
{
	return found && columns->envelope.len && columns->bodystructure.len;
}

/* Reads a summary for display. What it says about a message does not change, so the cache or a
 * relaxed read will do. */
static struct error *read_summary(struct op *op, struct mail_store *store,
	const struct message *message, bool *ret_found, struct message_summary_columns *ret_columns)
{
	struct slice row;
	if (byte_cache_find(store->summaries, &op->arena, message->id.uuid, 0, UINT64_MAX, &row)) {
		metric_add(&summaries_hit, 1);
		*ret_found = true;
		return row_decode(op, &message_summary_row, row, ret_columns);
	}
	metric_add(&summaries_missed, 1);
	TRY(read_summary_row(op, store, message, READ_RELAXED, ret_found, ret_columns, &row));
	if (is_usable(*ret_found, ret_columns))
		byte_cache_put(store->summaries, message->id.uuid, row);
	return NULL;
}

struct error *summary_find(struct op *op, struct mail_store *store, const struct message *message,
	bool *ret_found, struct message_summary_columns *ret_columns)
{
	bool found;
	struct slice row;
	*ret_columns = (struct message_summary_columns){0};
	TRY(read_summary_row(op, store, message, READ_NORMAL, &found, ret_columns, &row));
	*ret_found = is_usable(found, ret_columns);
	return NULL;
}

struct error *message_measure(
	struct op *op, struct mail_store *store, struct message *inout_message)
{
	bool found;
	struct message_summary_columns columns;
	struct slice content;
	TRY(read_summary(op, store, inout_message, &found, &columns));
	if (found) {
		inout_message->size = columns.size;
		inout_message->header_length = columns.header_length;
		return NULL;
	}
	struct error *err = message_content(op, store, inout_message, 0, SIZE_MAX, &content);
	if (err && err->kind == ERR_NOT_FOUND)
		return NULL; /* the message was purged, which the read of its content reports */
	TRY(err);
	inout_message->size = content.len;
	inout_message->header_length = (uint32_t)header_length(content);
	return NULL;
}

struct error *message_smtp_envelope_get(struct op *op, struct mail_store *store,
	const struct message *message, struct slice *ret_envelope)
{
	bool found;
	struct message_summary_columns columns;
	TRY(read_summary(op, store, message, &found, &columns));
	*ret_envelope = found ? columns.smtp_envelope : SLICE_NONE;
	return NULL;
}

struct error *message_summary_get(struct op *op, struct mail_store *store,
	struct account_id account, const struct message *message,
	struct message_summary *ret_summary)
{
	bool found;
	struct message_summary_columns columns;
	TRY(read_summary(op, store, message, &found, &columns));
	if (!is_usable(found, &columns)) {
		/* Rebuild the summary from the content. */
		struct slice content;
		TRY(message_content(op, store, message, 0, UINT64_MAX, &content));
		TRY(mime_summarise(op, content, ret_summary));
		summary_write_back(op, store, account, message, ret_summary, content);
		return NULL;
	}
	*ret_summary = (struct message_summary){.header_length = columns.header_length,
		.envelope = columns.envelope,
		.body = columns.body,
		.bodystructure = columns.bodystructure,
		.sent_at = (int64_t)columns.sent_at,
		.is_current = columns.format >= SUMMARY_FORMAT_SHOWN};
	return NULL;
}

static bool read_details(struct op *op, struct mail_store *store, const struct message *message,
	struct slice stored, struct message_summary *inout_summary, struct slice *ret_part_map)
{
	struct slice plain;
	/* A decryption error is not reported here. The caller rebuilds the details from the
	 * content, and reading that reports a missing key. */
	if (blob_decrypt_value(
		    store->blobs, op, (struct blob_id){message->id.uuid}, stored, &plain))
		return false;
	struct reader reader = reader_of(plain);
	bool is_known = reader_u8(&reader) == DETAILS_FORMAT;
	inout_summary->preview = reader_slice(&reader);
	inout_summary->references = reader_slice(&reader);
	inout_summary->list_fields = reader_slice(&reader);
	struct slice part_map = reader.rest.len ? reader_slice(&reader) : SLICE_NONE;
	if (ret_part_map)
		*ret_part_map = part_map;
	return is_known && reader_is_complete(&reader);
}

struct error *message_details_find(struct op *op, struct mail_store *store,
	const struct message *message, bool *ret_found, struct message_summary *inout_summary)
{
	struct message_summary_columns columns;
	TRY(read_summary(op, store, message, ret_found, &columns));
	*ret_found = *ret_found && columns.format >= SUMMARY_FORMAT_DETAILS &&
		     read_details(op, store, message, columns.details, inout_summary, NULL);
	inout_summary->has_attachment = *ret_found && columns.has_attachment;
	return NULL;
}

static struct error *decode_details(struct op *op, struct mail_store *store,
	const struct message *message, struct slice row, struct message_details *ret_details)
{
	struct message_summary_columns columns;
	struct error *err = row_decode(op, &message_summary_row, row, &columns);
	if (err)
		return err->kind == ERR_CORRUPT ? NULL : err;
	ret_details->is_found =
		is_usable(true, &columns) && columns.format >= SUMMARY_FORMAT_DETAILS &&
		read_details(op, store, message, columns.details, &ret_details->summary, NULL);
	ret_details->summary.has_attachment = columns.has_attachment;
	return NULL;
}

struct error *message_details_find_many(struct op *op, struct mail_store *store,
	const struct message *const *messages, size_t count, struct message_details **ret_details)
{
	struct arena *arena = &op->arena;
	struct message_details *details = ARENA_ARRAY(arena, struct message_details, count + 1);
	struct engine_read *reads = ARENA_ARRAY(arena, struct engine_read, count + 1);
	size_t *places = ARENA_ARRAY(arena, size_t, count + 1), missed = 0;
	for (size_t i = 0; i < count; i++) {
		struct slice row;
		if (byte_cache_find(
			    store->summaries, arena, messages[i]->id.uuid, 0, UINT64_MAX, &row)) {
			TRY(decode_details(op, store, messages[i], row, &details[i]));
			continue;
		}
		places[missed] = i;
		reads[missed++] = (struct engine_read){.table = &message_table,
			.partition = key_id(arena, messages[i]->id.uuid),
			.key = key_kind_row(arena, MESSAGE_SUMMARY)};
	}
	metric_add(&summaries_hit, (int64_t)(count - missed));
	metric_add(&summaries_missed, (int64_t)missed);
	if (missed)
		TRY(engine_get_many(store->engine, op, reads, missed, READ_RELAXED));
	for (size_t i = 0; i < missed; i++) {
		const struct message *message = messages[places[i]];
		if (reads[i].found)
			TRY(decode_details(
				op, store, message, reads[i].row.value, &details[places[i]]));
		if (details[places[i]].is_found)
			byte_cache_put(store->summaries, message->id.uuid, reads[i].row.value);
	}
	*ret_details = details;
	return NULL;
}

static bool is_cached(struct op *op, struct mail_store *store, const struct message *message)
{
	struct slice none;
	return byte_cache_find(store->summaries, &op->arena, message->id.uuid, 0, 0, &none);
}

struct error *summaries_read_ahead(
	struct op *op, struct mail_store *store, const struct message *messages, size_t count)
{
	if (count < 2 || !mail_settings.summary_cache_bytes ||
		(is_cached(op, store, &messages[0]) && is_cached(op, store, &messages[count - 1])))
		return NULL;
	struct arena_mark mark = arena_mark(&op->arena);
	struct message_details *details;
	const struct message **each = ARENA_ARRAY(&op->arena, const struct message *, count);
	for (size_t i = 0; i < count; i++)
		each[i] = &messages[i];
	TRY(message_details_find_many(op, store, each, count, &details));
	arena_release(&op->arena, mark);
	return NULL;
}

static struct error *encode_details(struct op *op, struct mail_store *store,
	const struct message *message, const struct message_summary *summary, struct slice part_map,
	struct slice *ret_stored)
{
	struct buf details = buf_in(&op->arena);
	buf_u8(&details, DETAILS_FORMAT);
	buf_slice(&details, summary->preview);
	buf_slice(&details, summary->references);
	buf_slice(&details, summary->list_fields);
	if (part_map.len)
		buf_slice(&details, part_map);
	return blob_encrypt_value(store->blobs, op, (struct blob_id){message->id.uuid},
		buf_as_slice(&details), ret_stored);
}

struct error *summary_find_part_map(struct op *op, struct mail_store *store,
	const struct message *message, struct slice *ret_map)
{
	bool found;
	struct message_summary_columns columns;
	struct message_summary summary;
	TRY(read_summary(op, store, message, &found, &columns));
	if (!found || !read_details(op, store, message, columns.details, &summary, ret_map))
		*ret_map = SLICE_NONE;
	return NULL;
}

/* The row gets the next version, so that a removal or a rewrite since it was read wins. */
static struct error *add_part_map(
	struct op *op, struct mail_store *store, const struct message *message, struct slice map)
{
	struct mutation put = {&message_table, key_id(&op->arena, message->id.uuid),
		key_kind_row(&op->arena, MESSAGE_SUMMARY)};
	struct message_summary_columns columns;
	struct message_summary summary = {0};
	struct engine_row row;
	bool found;
	TRY(engine_get(
		store->engine, op, put.table, put.partition, put.key, READ_NORMAL, &found, &row));
	if (!found)
		return NULL;
	TRY(row_decode(op, &message_summary_row, row.value, &columns));
	/* Keep the existing details, unless the summary's format is so old that they are never
	 * used. */
	if (columns.format >= SUMMARY_FORMAT_DETAILS &&
		!read_details(op, store, message, columns.details, &summary, NULL))
		return op_fail(op, ERR_CORRUPT, "the details of the summary cannot be read");
	TRY(encode_details(op, store, message, &summary, map, &columns.details));
	put.value = row_encode_in(&op->arena, &message_summary_row, &columns);
	put.version = row.version + 1;
	byte_cache_forget(store->summaries, message->id.uuid);
	byte_cache_put(store->summaries, message->id.uuid, put.value);
	bool is_cut = store->engine->has_remote_datacenters && sites_are_cut(store->engine->sites);
	if (message->is_expunged || is_cut)
		return NULL;
	return engine_write(store->engine, op, &put, 1, RELAXED);
}

void summary_add_part_map(
	struct op *op, struct mail_store *store, const struct message *message, struct slice map)
{
	struct error *err = add_part_map(op, store, message, map);
	if (err)
		log_info(op, "summary-not-written", FIELD_ID("message", op, message->id.uuid),
			FIELD_ERROR(op, err));
}

struct error *summary_to_columns(struct op *op, struct mail_store *store,
	const struct message *message, const struct message_summary *summary, struct slice content,
	struct message_summary_columns *inout_columns)
{
	const bool has_map = content.len >= PART_MAP_FROM;
	inout_columns->blob_id = message->blob_id.uuid;
	inout_columns->header_length = summary->header_length;
	inout_columns->envelope = summary->envelope;
	inout_columns->body = summary->body;
	inout_columns->bodystructure = summary->bodystructure;
	inout_columns->sent_at = (uint64_t)summary->sent_at;
	inout_columns->format = SUMMARY_FORMAT;
	inout_columns->name_hash = summary->message_id_hash;
	inout_columns->has_attachment = summary->has_attachment;
	return encode_details(op, store, message, summary,
		has_map ? part_map_make(&op->arena, content) : SLICE_NONE, &inout_columns->details);
}

struct error *summaries_find(struct op *op, struct mail_store *store,
	const struct message *messages, size_t count, enum read_level level,
	struct message_summary_columns **ret_columns)
{
	struct engine_read *reads = ARENA_ARRAY(&op->arena, struct engine_read, count + 1);
	struct message_summary_columns *found =
		ARENA_ARRAY(&op->arena, struct message_summary_columns, count + 1);
	for (size_t i = 0; i < count; i++)
		reads[i] = (struct engine_read){.table = &message_table,
			.partition = key_id(&op->arena, messages[i].id.uuid),
			.key = key_kind_row(&op->arena, MESSAGE_SUMMARY)};
	TRY(engine_get_many(store->engine, op, reads, count, level));
	for (size_t i = 0; i < count; i++) {
		struct message_summary_columns columns = {0};
		if (!reads[i].found)
			continue;
		struct error *err =
			row_decode(op, &message_summary_row, reads[i].row.value, &columns);
		if (err && err->kind != ERR_CORRUPT)
			return err;
		if (is_usable(!err, &columns))
			found[i] = columns;
	}
	*ret_columns = found;
	return NULL;
}

struct error *message_envelopes_get(struct op *op, struct mail_store *store,
	const struct message *messages, size_t count, struct slice **ret_envelopes)
{
	struct message_summary_columns *found;
	TRY(summaries_find(op, store, messages, count, READ_RELAXED, &found));
	*ret_envelopes = ARENA_ARRAY(&op->arena, struct slice, count + 1);
	for (size_t i = 0; i < count; i++)
		(*ret_envelopes)[i] = found[i].envelope;
	return NULL;
}

METRIC_COUNTER(filled, "summaries_filled_total", "Message summaries rebuilt and stored");

struct error *write_summary(struct op *op, struct mail_store *store, struct account_id account,
	const struct message *message, struct slice smtp_envelope,
	const struct message_summary *summary, struct slice content)
{
	uint8_t sha256[SHA256_SIZE];
	sha256_of(content, sha256);
	struct message_summary_columns columns = {.account_id = account.uuid,
		.size = content.len,
		.sha256 = slice_of(sha256, sizeof(sha256)),
		.smtp_envelope = smtp_envelope};
	TRY(summary_to_columns(op, store, message, summary, content, &columns));
	struct mutations out = {.arena = &op->arena};
	mutations_put(&out, &message_table, key_id(&op->arena, message->id.uuid),
		key_kind_row(&op->arena, MESSAGE_SUMMARY),
		row_encode_in(&op->arena, &message_summary_row, &columns), clock_realtime_us());
	/* The Message-ID index row gets the timestamp in the message's id as its version. If the
	 * original row still exists, it has a higher version and is kept. That is preferable,
	 * because only the original records the operation that stored the message. */
	put_message_name(&out, account, message->id, columns.name_hash, (struct uuid){0},
		uuid_made_at_us(message->id.uuid));
	TRY(engine_write(store->engine, op, out.items, out.count, DURABLE));
	byte_cache_forget(store->summaries, message->id.uuid);
	metric_add(&filled, 1);
	return NULL;
}

static struct error *write_if_missing(struct op *op, struct mail_store *store,
	struct account_id account, const struct message *message,
	const struct message_summary *summary, struct slice content)
{
	bool found;
	struct message_summary_columns stored = {0};
	struct slice row;
	/* After a network partition the original summary may not have been replicated here yet, and
	 * only the original has the SMTP envelope. */
	enum read_level level =
		store->engine->has_remote_datacenters ? READ_EVERYWHERE : READ_NORMAL;
	TRY(read_summary_row(op, store, message, level, &found, &stored, &row));
	if (is_usable(found, &stored))
		return NULL;
	return write_summary(op, store, account, message, stored.smtp_envelope, summary, content);
}

void summary_write_back(struct op *op, struct mail_store *store, struct account_id account,
	const struct message *message, const struct message_summary *summary, struct slice content)
{
	/* Garbage collection has removed the summary or will, and nothing would remove a new
	 * one. */
	if (message->is_expunged)
		return;
	if (store->engine->has_remote_datacenters && sites_are_cut(store->engine->sites))
		return;
	/* A relaxed read may have missed an existing summary, which must not be overwritten. */
	OP_MODE(op, allows_stale_read, false);
	struct error *err = write_if_missing(op, store, account, message, summary, content);
	if (err)
		log_info(op, "summary-not-written", FIELD_ID("message", op, message->id.uuid),
			FIELD_ERROR(op, err));
}
