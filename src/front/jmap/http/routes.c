/* Finds the route of a request, and serves the session resource and the API. */

#include "base/hex.h"
#include "front/jmap/http/exchange.h"
#include "front/jmap/push/pusher.h"
#include "users/directory/calendar_service.h"

static struct error *serve_session(struct op *op, struct exchange *exchange)
{
	json_t *session;
	struct jmap_user user = exchange->user;
	/* Creating the VAPID key needs a majority of all replicas. Only Web Push needs the key, so
	 * after a temporary error the session is served without it. */
	struct error *err = jmap_pusher_key(op, exchange->server->service->pusher, &user.push_key);
	if (err && !error_is_temporary(err))
		return err;
	TRY(jmap_session(op, exchange->server->service, &user, &session));
	exchange_reply(exchange, (struct jmap_reply){MHD_HTTP_OK, session});
	exchange_compress(exchange);
	return NULL;
}

static void check_api(struct exchange *exchange)
{
	if (!http_has_json(exchange->connection))
		exchange_reply(exchange,
			jmap_problem("notJSON", NULL, "the Content-Type must be application/json"));
}

static struct error *serve_api(struct op *op, struct exchange *exchange)
{
	struct slice text;
	TRY(spool_view(op, exchange->body, &text));
	struct jmap_reply reply = jmap_parse(text);
	if (reply.status == MHD_HTTP_OK) {
		json_auto_t *request = reply.body;
		if (!exchange->sends_mail && jmap_sends_mail(request)) {
			exchange->sends_mail = true;
			return NULL;
		}
		reply = jmap_run(op, exchange->server->service, &exchange->user, request);
	}
	exchange_reply(exchange, reply);
	exchange_compress(exchange);
	return NULL;
}

/* clang-format off */
static const struct route routes[] = {
	{"GET", "/.well-known/jmap", 0, NULL, serve_session, LANE_STORE},
	{"GET", "/jmap/session", 0, NULL, serve_session, LANE_STORE},
	{"POST", "/jmap/api", 0, check_api, serve_api, LANE_BULK, JMAP_SLOT_REQUEST},
	{"POST", "/jmap/upload", 1, NULL, exchange_upload, LANE_BULK, JMAP_SLOT_UPLOAD},
	{"GET", "/jmap/download", 3, NULL, exchange_download, LANE_BULK},
	{"GET", "/jmap/events", 0, NULL, exchange_open_events, LANE_QUICK},
	{"GET", "/jmap/ws", 0, exchange_check_websocket, exchange_open_websocket, LANE_QUICK, .is_websocket = true},
	{"POST", "/jmap/ws/ticket", 0, NULL, exchange_issue_ticket, LANE_STORE},
	{"GET", "/calendar/auth", 0, NULL, exchange_admit_to_calendars, LANE_STORE, .is_for_calendars = true},
};
/* clang-format on */

/* The last part takes the rest of the path, because some clients do not encode a file's name. */
static bool matches(struct exchange *exchange, const struct route *route, struct slice url)
{
	struct slice path = slice_from_cstr(route->path);
	if (!slice_starts_with(url, path) || (route->is_for_calendars && !calendars_are_set_up()))
		return false;
	struct slice rest = without_final_slash(slice_from(url, path.len));
	for (size_t i = 0; i < route->parts; i++) {
		if (rest.len && AT(rest, 0) != '/')
			return false;
		rest = slice_from(rest, 1);
		size_t end = i + 1 < route->parts ? slice_find_char(rest, '/') : rest.len;
		if (!percent_decode(
			    &exchange->arena, slice_range(rest, 0, end), &exchange->parts[i]))
			return false;
		rest = slice_from(rest, end);
	}
	return !rest.len;
}

void exchange_serve_document(struct exchange *exchange, const struct http_document *document)
{
	exchange->status = document->location ? MHD_HTTP_FOUND : MHD_HTTP_OK;
	if (document->location)
		exchange_add_header(exchange, "Location", document->location);
	exchange->content = slice_from_cstr(
		exchange->posted_to ? document->answer(&exchange->arena, document->context,
					      buf_as_slice(&exchange->posted))
				    : document->text);
	exchange_add_header(exchange, "Content-Type", document->content_type);
}

/* The address is in the query, or follows /v1.0/. The response is the same for every address. */
static bool is_autodiscover_json(const struct exchange *exchange, struct slice url)
{
	const struct slice path = SLICE("/autodiscover/autodiscover.json");
	return slice_starts_with_nocase(url, path) &&
	       (url.len == path.len || slice_starts_with(slice_from(url, path.len), SLICE("/"))) &&
	       http_document_find(exchange->server->documents, AUTODISCOVER_PATH);
}

/* Autodiscover V2 only names the URL of a protocol. The only such protocol that we serve is the XML
 * service. */
static void serve_autodiscover_json(struct exchange *exchange)
{
	bool is_known = slice_equal_nocase(
		exchange_argument(exchange, "Protocol"), SLICE("AutodiscoverV1"));
	const char *url = arena_printf(
		&exchange->arena, SLICE_FMT AUTODISCOVER_PATH, SLICE_ARG(exchange->user.base_url));
	if (is_known) {
		exchange_reply(exchange,
			(struct jmap_reply){MHD_HTTP_OK,
				json_pack("{s:s, s:s}", "Protocol", "AutodiscoverV1", "Url", url)});
		return;
	}
	exchange->status = MHD_HTTP_BAD_REQUEST;
	exchange->content = SLICE("{\"ErrorCode\":\"InvalidProtocol\","
				  "\"ErrorMessage\":\"Only AutodiscoverV1 is supported.\"}");
	exchange_add_header(exchange, "Content-Type", "application/json");
}

void exchange_route(struct exchange *exchange, const char *method, const char *url)
{
	const struct route *route = routes;
	const struct http_document *document = http_document_find(exchange->server->documents, url);
	if (document && (strcmp(method, "GET") == 0 || strcmp(method, "HEAD") == 0)) {
		exchange_serve_document(exchange, document);
		return;
	}
	if (document && document->answer && strcmp(method, "POST") == 0) {
		exchange->posted_to = document;
		exchange->posted = buf_in(&exchange->arena);
		return;
	}
	if (strcmp(method, "GET") == 0 && is_autodiscover_json(exchange, slice_from_cstr(url))) {
		serve_autodiscover_json(exchange);
		return;
	}
	while (route < routes + ARRAY_SIZE(routes) &&
		!matches(exchange, route, slice_from_cstr(url)))
		route++;
	if (route == routes + ARRAY_SIZE(routes)) {
		exchange_refuse(exchange, MHD_HTTP_NOT_FOUND, "no such path");
	} else if (strcmp(method, "OPTIONS") == 0) {
		exchange_answer_preflight(exchange);
	} else if (strcmp(method, route->method) == 0) {
		exchange->route = route;
	} else {
		exchange_add_header(exchange, "Allow", route->method);
		exchange_refuse(
			exchange, MHD_HTTP_METHOD_NOT_ALLOWED, "method not allowed for this path");
	}
}

struct slice exchange_argument(struct exchange *exchange, const char *name)
{
	struct slice value;
	const char *text =
		MHD_lookup_connection_value(exchange->connection, MHD_GET_ARGUMENT_KIND, name);
	if (!text || !percent_decode(&exchange->arena, slice_from_cstr(text), &value))
		return SLICE_NONE;
	return value;
}
