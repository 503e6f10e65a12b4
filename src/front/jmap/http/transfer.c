/* Uploads and downloads blobs (RFC 8620 sections 6.1 and 6.2). */

#include "front/jmap/blob/blob.h"
#include "front/jmap/http/exchange.h"

/* A blob above this size that has to be read whole waits for the client in a spool file. */
#define IN_MEMORY_MAX MIB(1)
#define SPOOL_PIECE KIB(128)

static struct error *find_account(
	struct op *op, const struct exchange *exchange, struct account_id *ret_account)
{
	if (jmap_id_parse(
		    arena_cstr(&op->arena, exchange->parts[0]), JMAP_ACCOUNT, &ret_account->uuid))
		return NULL;
	return op_fail(op, ERR_NOT_FOUND, "no such account");
}

struct error *exchange_upload(struct op *op, struct exchange *exchange)
{
	struct account_id account;
	struct slice content;
	const char *blob_id;
	TRY(find_account(op, exchange, &account));
	TRY(spool_view(op, exchange->body, &content));
	TRY(jmap_blob_upload(
		op, exchange->server->service, &exchange->user, account, content, &blob_id));
	const char *type =
		safe_media_type(&op->arena, http_header(exchange->connection, "Content-Type"));
	/* An upload gets status 200, because the mail client aerc does not accept 201. */
	exchange_reply(exchange,
		(struct jmap_reply){
			200, json_pack("{s:o, s:s, s:s, s:I}", "accountId",
				     jmap_id_json(JMAP_ACCOUNT, account.uuid), "blobId", blob_id,
				     "type", type, "size", (json_int_t)content.len)});
	return NULL;
}

static struct error *keep_content(struct op *op, struct exchange *exchange, struct slice bytes)
{
	if (bytes.len <= IN_MEMORY_MAX) {
		buf_append(&exchange->text, bytes);
		exchange->content = buf_as_slice(&exchange->text);
		return NULL;
	}
	exchange->file = spool_new();
	for (size_t at = 0; at < bytes.len; at += SPOOL_PIECE)
		spool_append(exchange->file, slice_range(bytes, at, at + SPOOL_PIECE));
	return spool_view(op, exchange->file, &exchange->content);
}

static void keep_piece(struct exchange *exchange, struct slice piece)
{
	exchange->text.len = 0;
	buf_append(&exchange->text, piece);
	exchange->content = buf_as_slice(&exchange->text);
}

static struct error *begin_download(
	struct op *op, struct exchange *exchange, struct download *download)
{
	struct slice piece;
	TRY(download_first(op, download, &piece));
	keep_piece(exchange, piece);
	exchange->download = *download;
	exchange->download.segments = arena_dup(&exchange->arena, download->segments);
	download_hold(&exchange->download);
	return NULL;
}

void exchange_read_piece(struct op *op, struct exchange *exchange)
{
	struct slice piece;
	exchange->has_broken_off = download_next(op, &exchange->download, &piece) != NULL;
	if (!exchange->has_broken_off)
		keep_piece(exchange, piece);
}

/* libmicrohttpd turns "+" into a space, and some clients do not encode the "+" in
 * "image/svg+xml". */
static const char *requested_type(struct exchange *exchange)
{
	char *type = arena_cstr(&exchange->arena, slice_trim(exchange_argument(exchange, "type")));
	for (char *at = type; *at && *at != ';'; at++)
		if (*at == ' ' && ascii_is_alpha(at[1]))
			*at = '+';
	return safe_media_type(&exchange->arena, slice_from_cstr(type));
}

struct error *exchange_download(struct op *op, struct exchange *exchange)
{
	struct arena *arena = &exchange->arena;
	struct account_id account;
	struct slice bytes;
	uint64_t begin, end;
	struct download download;
	TRY(find_account(op, exchange, &account));
	TRY(jmap_blob_read(op, exchange->server->service, &exchange->user, account,
		arena_cstr(arena, exchange->parts[1]), &bytes, &download));
	const size_t size = bytes.len + download_left(&download);
	enum range_kind range =
		parse_range(http_header(exchange->connection, "Range"), size, &begin, &end);
	if (range == RANGE_UNSATISFIABLE) {
		exchange_add_header(
			exchange, "Content-Range", arena_printf(arena, "bytes */%zu", size));
		exchange_refuse(exchange, MHD_HTTP_RANGE_NOT_SATISFIABLE, "the blob is shorter");
		return NULL;
	}
	download_clip(&download, begin, end - begin);
	TRY(download_left(&download) ? begin_download(op, exchange, &download)
				     : keep_content(op, exchange, slice_range(bytes, begin, end)));
	exchange->status = range == RANGE_PART ? MHD_HTTP_PARTIAL_CONTENT : MHD_HTTP_OK;
	if (range == RANGE_PART)
		exchange_add_header(exchange, "Content-Range",
			arena_printf(
				arena, "bytes %zu-%zu/%zu", (size_t)begin, (size_t)end - 1, size));
	exchange_add_header(exchange, "Content-Type", requested_type(exchange));
	exchange_add_header(
		exchange, "Content-Disposition", attachment_disposition(arena, exchange->parts[2]));
	exchange_add_header(exchange, "Accept-Ranges", "bytes");
	exchange_add_header(exchange, "Cache-Control", "private, immutable, max-age=31536000");
	return NULL;
}
