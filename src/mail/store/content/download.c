#include "mail/store/content/download.h"

#include "base/log.h"
#include "base/metric.h"
#include "mail/store/internal.h"

METRIC_GAUGE(running_count, "downloads_running", "Large messages that are being sent in pieces");

#define PIECE KIB(256)
#define REMOTE_PIECE MIB(1) /* each piece costs a round trip */

static struct mutex lock = MUTEX_INIT;
static struct download *running;
static struct hash_map damaged; /* content on which a download failed, by blob id */

struct download download_of_range(
	struct mail_store *store, const struct message *message, uint64_t from, uint64_t to)
{
	return (struct download){
		.store = store, .message = *message, .at = MIN_OF(from, to), .end = to};
}

struct download download_of_part(
	struct mail_store *store, const struct message *message, const struct mapped_part *part)
{
	if (!part->segments.len)
		return download_of_range(
			store, message, part->mime.body_start, part->mime.body_end);
	return (struct download){.store = store,
		.message = *message,
		.end = part->decoded_size,
		.encoding = part->encoding,
		.segments = part->segments,
		.body_start = part->mime.body_start};
}

void download_clip(struct download *download, uint64_t offset, uint64_t length)
{
	download->at += MIN_OF(offset, download_left(download));
	download->end = download->at + MIN_OF(length, download_left(download));
}

struct position {
	uint64_t encoded, decoded;
};

static struct error *decode_between(struct op *op, const struct download *d, struct position first,
	struct position last, struct slice *ret_piece)
{
	struct slice bytes;
	TRY(message_range(op, d->store, &d->message, first.encoded, last.encoded, &bytes));
	bytes = transfer_decode(&op->arena, d->encoding, bytes);
	if (bytes.len != last.decoded - first.decoded)
		return op_fail(op, ERR_CORRUPT, "message %s does not match its part map",
			uuid_text(&op->arena, d->message.id.uuid));
	*ret_piece = slice_range(bytes, d->at - first.decoded, d->end - first.decoded);
	return NULL;
}

/* Decodes a segment that was too large but could not be split. To bound memory, only one thread
 * does so at a time, and it keeps only the requested piece. */
static struct error *decode_oversized(struct op *op, const struct download *d,
	struct position first, struct position last, struct slice *ret_piece)
{
	static struct mutex turn = MUTEX_INIT;
	AUTO_LOCK(&turn);
	struct arena_mark mark = arena_mark(&op->arena);
	struct buf kept = buf_heap();
	TRY(decode_between(op, d, first, last, ret_piece));
	buf_append(&kept, *ret_piece);
	arena_release(&op->arena, mark);
	*ret_piece = arena_dup(&op->arena, buf_as_slice(&kept));
	buf_done(&kept);
	return NULL;
}

/* Reads up to the end of the segment that `to` is in. */
static struct error *read_decoded(
	struct op *op, const struct download *d, uint64_t to, struct slice *ret_piece)
{
	struct position first = {d->body_start, 0}, last = first;
	for (struct reader segments = reader_of(d->segments);
		segments.rest.len && last.decoded < to;) {
		last.encoded += reader_varint(&segments);
		last.decoded += reader_varint(&segments);
		if (last.decoded <= d->at)
			first = last;
	}
	bool is_oversized =
		last.decoded - first.decoded > to - d->at + REMOTE_PIECE && !op->may_not_wait;
	return (is_oversized ? decode_oversized : decode_between)(op, d, first, last, ret_piece);
}

static struct error *read_up_to(
	struct op *op, struct download *d, uint64_t to, struct slice *ret_piece)
{
	*ret_piece = SLICE("");
	if (to == d->at)
		return NULL;
	TRY(d->segments.len ? read_decoded(op, d, to, ret_piece)
			    : message_range(op, d->store, &d->message, d->at, to, ret_piece));
	d->at += ret_piece->len;
	return NULL;
}

/* Reads the next piece. Pieces are aligned with the boundaries of blocks, frames and chunks. */
static struct error *read_piece(struct op *op, struct download *d, struct slice *ret_piece)
{
	const bool is_remote = d->store->engine->is_shared || d->store->blobs->is_outside_engine;
	const uint64_t piece = is_remote ? REMOTE_PIECE : PIECE;
	return read_up_to(op, d,
		download_left(d) <= 2 * piece ? d->end : (d->at / piece + 1) * piece, ret_piece);
}

static bool was_damaged(const struct download *download)
{
	AUTO_LOCK(&lock);
	return hash_map_find(&damaged, ID_SLICE(download->message.blob_id)) != NULL;
}

struct error *download_first(struct op *op, struct download *download, struct slice *ret_piece)
{
	TRY(read_piece(op, download, ret_piece));
	if (!download_left(download) || !was_damaged(download))
		return NULL;
	struct arena_mark mark = arena_mark(&op->arena);
	struct download trial = *download;
	for (struct slice unused; download_left(&trial);)
		TRY(op_release(op, mark, read_piece(op, &trial, &unused)));
	return NULL;
}

struct error *download_next(struct op *op, struct download *download, struct slice *ret_piece)
{
	struct error *err = read_piece(op, download, ret_piece);
	if (!err)
		return NULL;
	log_warn(op, "download-broken-off", FIELD_ID("message", op, download->message.id.uuid),
		FIELD_ERROR(op, err));
	AUTO_LOCK(&lock);
	/* Any kind of error marks the content as damaged, because a bad sector is reported like an
	 * outage. */
	hash_map_put(&damaged, ID_SLICE(download->message.blob_id), &damaged);
	return err;
}

struct error *download_rest(struct op *op, struct download *download, struct slice *ret_bytes)
{
	return read_up_to(op, download, download->end, ret_bytes);
}

void download_hold(struct download *download)
{
	AUTO_LOCK(&lock);
	download->next = running;
	download->link = &running;
	if (running)
		running->link = &download->next;
	running = download;
	metric_add(&running_count, 1);
}

void download_release(struct download *download)
{
	AUTO_LOCK(&lock);
	if (!download->link)
		return;
	*download->link = download->next;
	if (download->next)
		download->next->link = download->link;
	download->link = NULL;
	metric_add(&running_count, -1);
}

bool download_is_running(struct message_id message)
{
	AUTO_LOCK(&lock);
	for (const struct download *download = running; download; download = download->next)
		if (ID_EQUAL(download->message.id, message))
			return true;
	return false;
}
