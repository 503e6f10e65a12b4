/* Builds and sends the response of an exchange. */

#include <assert.h>
#define ZLIB_CONST
#include <zlib.h>

#include "base/log.h"
#include "base/metric.h"
#include "front/jmap/core/json.h"
#include "front/jmap/http/exchange.h"

METRIC_COUNTER(failures, "jmap_http_failures_total", "JMAP responses with a 5xx status");

#define COMPRESSED_MIN KIB(1)
#define SEND_BUFFER KIB(64)
#define GZIP_WINDOW_BITS (MAX_WBITS + 16)

void exchange_add_header(struct exchange *exchange, const char *name, const char *value)
{
	assert(exchange->header_count < EXCHANGE_HEADERS_MAX);
	exchange->headers[exchange->header_count].name = name;
	exchange->headers[exchange->header_count++].value = value;
}

static int append_text(const char *text, size_t len, void *out)
{
	buf_append(out, slice_of(text, len));
	return 0;
}

void exchange_reply(struct exchange *exchange, struct jmap_reply reply)
{
	bool is_written =
		json_dump_callback(reply.body, append_text, &exchange->text, JSON_COMPACT) == 0;
	json_decref(reply.body);
	exchange->status = is_written ? reply.status : MHD_HTTP_INTERNAL_SERVER_ERROR;
	if (!is_written) {
		log_error(NULL, "jmap-http-failed",
			FIELD_TEXT("error", "the response is not valid JSON"));
		return;
	}
	exchange->content = buf_as_slice(&exchange->text);
	exchange_add_header(exchange, "Content-Type",
		reply.status < MHD_HTTP_BAD_REQUEST ? "application/json"
						    : "application/problem+json");
}

void exchange_compress(struct exchange *exchange)
{
	struct slice plain = exchange->content;
	z_stream stream = {.next_in = (const Bytef *)plain.ptr, .avail_in = (uInt)plain.len};
	if (!jmap_config.compresses || plain.len < COMPRESSED_MIN || plain.len > UINT_MAX ||
		!accepts_gzip(http_header(exchange->connection, "Accept-Encoding")) ||
		deflateInit2(&stream, Z_BEST_SPEED, Z_DEFLATED, GZIP_WINDOW_BITS, 8,
			Z_DEFAULT_STRATEGY) != Z_OK)
		return;
	struct buf packed = buf_heap();
	buf_reserve(&packed, plain.len);
	stream.next_out = (Bytef *)packed.ptr;
	stream.avail_out = (uInt)plain.len;
	bool is_smaller = deflate(&stream, Z_FINISH) == Z_STREAM_END;
	packed.len = stream.total_out;
	deflateEnd(&stream);
	buf_done(is_smaller ? &exchange->text : &packed);
	if (!is_smaller)
		return;
	exchange->text = packed;
	exchange->content = buf_as_slice(&packed);
	exchange_add_header(exchange, "Content-Encoding", "gzip");
}

void exchange_refuse(struct exchange *exchange, unsigned status, const char *detail)
{
	json_t *problem = json_pack("{s:s, s:s, s:i, s:o}", "type", "about:blank", "title",
		MHD_get_reason_phrase_for(status), "status", (int)status, "detail",
		jmap_text(slice_from_cstr(detail)));
	exchange_reply(exchange, (struct jmap_reply){status, problem});
}

void exchange_fail(struct op *op, struct exchange *exchange, const struct error *err)
{
	static const unsigned refusals[ERR_KIND_COUNT] = {[ERR_INVALID] = MHD_HTTP_BAD_REQUEST,
		[ERR_DENIED] = MHD_HTTP_FORBIDDEN,
		[ERR_NOT_FOUND] = MHD_HTTP_NOT_FOUND,
		[ERR_LIMIT] = MHD_HTTP_CONTENT_TOO_LARGE};
	if (refusals[err->kind]) {
		exchange_refuse(exchange, refusals[err->kind], err->message);
	} else if (err->kind == ERR_CORRUPT || err->kind == ERR_INTERNAL) {
		log_error(op, "jmap-http-failed", FIELD_ERROR(op, err));
		exchange_refuse(exchange, MHD_HTTP_INTERNAL_SERVER_ERROR, "internal error");
	} else {
		log_warn(op, "jmap-http-unavailable", FIELD_ERROR(op, err));
		exchange_add_header(exchange, "Retry-After", "5");
		exchange_refuse(exchange, MHD_HTTP_SERVICE_UNAVAILABLE,
			"the store is unavailable; try again later");
	}
}

enum MHD_Result exchange_send(struct exchange *exchange)
{
	const uint64_t more = download_left(&exchange->download);
	/* A large response is sent in pieces, so that a revoked login can end it between two
	 * pieces. */
	const bool is_in_pieces = more || exchange->content.len > 4 * SEND_BUFFER;
	/* The exchange outlives the response. The library does not write to the buffer. */
	struct MHD_Response *response =
		is_in_pieces ? MHD_create_response_from_callback(exchange->content.len + more,
				       SEND_BUFFER, exchange_give_content, exchange, NULL)
			     : MHD_create_response_from_buffer(exchange->content.len,
				       (void *)exchange->content.ptr, MHD_RESPMEM_PERSISTENT);
	if (!response)
		return MHD_NO;
	metric_add(&failures, exchange->status >= MHD_HTTP_INTERNAL_SERVER_ERROR);
	for (size_t i = 0; i < exchange->header_count; i++)
		MHD_add_response_header(
			response, exchange->headers[i].name, exchange->headers[i].value);
	if (!MHD_get_response_header(response, "Cache-Control"))
		MHD_add_response_header(response, "Cache-Control", "no-store");
	MHD_add_response_header(response, "Vary", "Origin, Authorization");
	MHD_add_response_header(response, "X-Content-Type-Options", "nosniff");
	MHD_add_response_header(response, "Content-Security-Policy",
		"sandbox; default-src 'none'; frame-ancestors 'none'");
	enum MHD_Result result =
		MHD_queue_response(exchange->connection, exchange->status, response);
	MHD_destroy_response(response);
	return result;
}
