/* Finds the URL under which the client reaches the server, and decides which web pages may call. */

#include "front/jmap/http/exchange.h"
#include "wire/http/http.h"

#define ORIGIN_MAX 300

static bool is_origin(struct slice text)
{
	return text.len <= ORIGIN_MAX && http_is_origin(text) && !slice_ends_with(text, SLICE("/"));
}

/* The origin that the request itself names. */
static struct slice addressed_origin(struct exchange *exchange)
{
	struct slice host = slice_trim(http_header(exchange->connection, "Host"));
	if (!host.ptr)
		host = slice_from_cstr(net_server_name());
	return slice_printf(&exchange->arena, "%s://" SLICE_FMT,
		exchange->is_tls ? "https" : "http", SLICE_ARG(host));
}

static void allow_page(struct exchange *exchange, struct slice origin)
{
	exchange->allowed_origin = arena_cstr(&exchange->arena, origin);
	exchange_add_header(exchange, "Access-Control-Allow-Origin", exchange->allowed_origin);
	exchange_add_header(exchange, "Access-Control-Expose-Headers",
		"Content-Disposition, Content-Range, WWW-Authenticate");
}

/* A page of another origin is refused outright: a browser sends some requests without a preflight,
 * and adds Basic credentials that it remembers. */
void exchange_check_origin(struct exchange *exchange)
{
	struct slice addressed = addressed_origin(exchange);
	struct slice page = slice_trim(http_header(exchange->connection, "Origin"));
	struct slice allowed = slice_from_cstr(jmap_config.cors_origins);
	exchange->user.base_url = jmap_config.url ? jmap_public_url() : addressed;
	if (!is_origin(addressed)) {
		exchange_refuse(exchange, MHD_HTTP_BAD_REQUEST, "invalid Host header");
	} else if (!page.ptr || slice_equal_nocase(page, url_origin(exchange->user.base_url))) {
		return;
	} else if (is_origin(page) && list_has(allowed, page)) {
		allow_page(exchange, page);
	} else if (list_has(allowed, SLICE("*"))) {
		exchange->is_foreign_page = true;
		allow_page(exchange, SLICE("*"));
	} else {
		exchange_refuse(
			exchange, MHD_HTTP_FORBIDDEN, "the origin is not in jmap.cors_origins");
	}
}

void exchange_answer_preflight(struct exchange *exchange)
{
	exchange->status = MHD_HTTP_NO_CONTENT;
	exchange_add_header(exchange, "Access-Control-Allow-Methods", "GET, POST");
	exchange_add_header(exchange, "Access-Control-Allow-Headers",
		"Authorization, Content-Type, Cache-Control, Last-Event-ID, Range, *");
	exchange_add_header(exchange, "Access-Control-Max-Age", "3600");
}
