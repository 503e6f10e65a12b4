/* Takes each request through its steps: the checks of its head, the login, the body and the route's
 * work. The login and the work run in lanes while the connection is suspended. */

#include <stdlib.h>

#include "base/clock.h"
#include "base/metric.h"
#include "front/http/guard.h"
#include "front/jmap/http/exchange.h"
#include "net/connection.h"
#include "net/session/session.h"
#include "net/session/session_settings.h"
#include "users/auth/password_login.h"

METRIC_COUNTER(requests, "jmap_http_requests_total", "HTTP requests to the JMAP listeners");
METRIC_HISTOGRAM(work_time, "jmap_http_work_seconds",
	"Run time of JMAP requests over HTTP, without login and transfer");

#define HEAD_BYTES KIB(32)
/* This limit is never reached, because net.max_connections applies first. */
#define CONNECTIONS_MAX 10000000
/* After the grace period, a body must arrive at 1 KiB/s or faster. */
#define BODY_GRACE_NS (60 * NS_PER_S)
#define BODY_NS_PER_KIB NS_PER_S

#define SLOT_RETRY_NS (50 * NS_PER_MS)

#define EXCHANGE_OF(pointer, member) \
	((struct exchange *)((char *)(pointer)-offsetof(struct exchange, member)))

/* ---- In lanes ---- */

/* Resumes the connection, which hands the exchange back to the HTTP thread. */
static void resume(struct exchange *exchange)
{
	struct http_work *work = exchange->server->work;
	MHD_resume_connection(exchange->connection);
	http_work_end(work);
}

static void end_delay(void *context, struct http_job *job)
{
	resume(EXCHANGE_OF(job, delay));
}

static void submit(struct exchange *exchange, enum lane lane, void (*run)(struct lane_task *task))
{
	exchange->task.run = run;
	exchange->task.account = exchange->user.who.account.uuid;
	exchange->task.tenant = exchange->user.tenant;
	lane_submit(lane, &exchange->task);
}

static void run_route(struct lane_task *task)
{
	struct exchange *exchange = EXCHANGE_OF(task, task);
	AUTO_OP(op, "jmap");
	op.deadline_ns = command_deadline_ns();
	bool has_moved = exchange->sends_mail;
	struct error *err = exchange->route->run(&op, exchange);
	if (exchange->sends_mail && !has_moved) {
		submit(exchange, LANE_DELIVER, run_route);
		return;
	}
	if (err)
		exchange_fail(&op, exchange, err);
	metric_observe_ns(&work_time, clock_monotonic_ns() - op.begun_ns);
	resume(exchange);
}

static void read_piece(struct lane_task *task)
{
	struct exchange *exchange = EXCHANGE_OF(task, task);
	AUTO_OP(op, "jmap");
	op.deadline_ns = command_deadline_ns();
	exchange_read_piece(&op, exchange);
	resume(exchange);
}

static void after_login(struct exchange *exchange, enum login_outcome outcome)
{
	if (outcome == LOGIN_WRONG) {
		uint64_t delay_ms =
			login_failed("jmap", &exchange->peer, exchange->credentials.name, 1);
		http_work_add(exchange->server->work, &exchange->delay,
			clock_monotonic_ns() + delay_ms * NS_PER_MS);
	} else if (exchange->status || exchange->route->slot) {
		resume(exchange);
	} else {
		submit(exchange, exchange->route->lane, run_route);
	}
}

static bool is_abandoned(const struct exchange *exchange)
{
	const bool is_closed = socket_has_hung_up(http_descriptor(exchange->connection));
	return login_is_abandoned(is_closed ? CLIENT_CLOSED : CLIENT_PRESENT,
		clock_monotonic_ns() - exchange->arrived_ns);
}

static void hash_password(struct lane_task *task)
{
	struct exchange *exchange = EXCHANGE_OF(task, task);
	if (is_abandoned(exchange)) {
		exchange_refuse(exchange, MHD_HTTP_SERVICE_UNAVAILABLE, "the client disconnected");
		resume(exchange);
		return;
	}
	after_login(exchange, exchange_log_in(exchange, true));
}

static void log_in(struct lane_task *task)
{
	struct exchange *exchange = EXCHANGE_OF(task, task);
	enum login_outcome outcome = exchange_log_in(exchange, false);
	if (outcome == LOGIN_NEEDS_HASH)
		submit(exchange, LANE_AUTH, hash_password);
	else
		after_login(exchange, outcome);
}

/* ---- On the HTTP thread ---- */

static enum MHD_Result suspend(
	struct exchange *exchange, enum lane lane, void (*run)(struct lane_task *task))
{
	if (!http_work_begin(exchange->server->work)) {
		exchange_refuse(exchange, MHD_HTTP_SERVICE_UNAVAILABLE, "the server is stopping");
		return exchange_send(exchange);
	}
	MHD_suspend_connection(exchange->connection);
	submit(exchange, lane, run);
	return MHD_YES;
}

static bool is_revoked(const struct exchange *exchange)
{
	return exchange->is_logged_in &&
	       session_account_is_ended(exchange->user.who.account.uuid, exchange->arrived_ns);
}

ssize_t exchange_give_content(void *context, uint64_t position, char *buffer, size_t room)
{
	struct exchange *exchange = context;
	const size_t length = MIN_OF(exchange->content.len, room);
	if (is_revoked(exchange))
		return MHD_CONTENT_READER_END_WITH_ERROR;
	if (length) {
		memcpy(buffer, SPAN(exchange->content, 0, length), length);
		exchange->content = slice_from(exchange->content, length);
		return (ssize_t)length;
	}
	if (exchange->has_broken_off || !http_work_begin(exchange->server->work))
		return MHD_CONTENT_READER_END_WITH_ERROR;
	MHD_suspend_connection(exchange->connection);
	submit(exchange, exchange->route->lane, read_piece);
	return 0;
}

static uint64_t body_limit(const struct exchange *exchange)
{
	return exchange->route->slot == JMAP_SLOT_UPLOAD ? jmap_limits.upload_bytes
							 : jmap_limits.request_bytes;
}

static uint64_t announced_bytes(const struct exchange *exchange)
{
	uint64_t bytes;
	struct slice header = slice_trim(http_header(exchange->connection, "Content-Length"));
	return slice_parse_u64(header, &bytes) ? bytes : 0;
}

static bool has_body(const struct exchange *exchange)
{
	return announced_bytes(exchange) ||
	       http_header(exchange->connection, "Transfer-Encoding").ptr;
}

static void check_head(struct exchange *exchange, const char *method, const char *url)
{
	exchange_check_origin(exchange);
	if (!exchange->status)
		exchange_route(exchange, method, url);
	if (exchange->posted_to)
		return;
	if (!exchange->status)
		exchange_read_credentials(exchange);
	if (exchange->status)
		return;
	const struct route *route = exchange->route;
	if (!route->slot && has_body(exchange))
		exchange_refuse(exchange, MHD_HTTP_BAD_REQUEST, "this request takes no body");
	else if (route->slot && announced_bytes(exchange) > body_limit(exchange))
		exchange_reply(exchange, jmap_too_large(route->slot));
	else if (route->check)
		route->check(exchange);
}

static struct exchange *new_exchange(
	struct jmap_server *server, struct MHD_Connection *connection, const char *version)
{
	struct exchange *exchange = HEAP_NEW(struct exchange);
	*exchange = (struct exchange){.server = server,
		.connection = connection,
		.arrived_ns = clock_monotonic_ns(),
		.begun_ns = clock_monotonic_ns(),
		.is_tls = relay_is_tls(&server->http.relay, http_descriptor(connection)),
		.is_http_1_0 = strcmp(version, MHD_HTTP_VERSION_1_0) == 0};
	http_find_peer(connection, &exchange->peer);
	metric_add(&requests, 1);
	return exchange;
}

/* Handles the library's first call for a request. A response that is queued in this call closes the
 * connection, and the body is not read. */
static enum MHD_Result begin(
	struct exchange *exchange, const char *method, const char *url, const char *version)
{
	const char *fault = http_guard(exchange->connection, version);
	if (fault) {
		exchange_refuse(exchange, MHD_HTTP_BAD_REQUEST, fault);
		return exchange_send(exchange);
	}
	check_head(exchange, method, url);
	if (exchange->status)
		return has_body(exchange) ? exchange_send(exchange) : MHD_YES;
	return exchange->route && exchange->route->slot ? suspend(exchange, LANE_LOGIN, log_in)
							: MHD_YES;
}

/* An upload waits for a free slot, because web clients upload all of a message's attachments at
 * once, whatever limit the session states. */
static bool waits_for_slot(struct exchange *exchange)
{
	uint64_t now_ns = clock_monotonic_ns();
	if (exchange->route->slot != JMAP_SLOT_UPLOAD ||
		now_ns - exchange->begun_ns >= jmap_config.upload_wait_ms * NS_PER_MS ||
		!http_work_begin(exchange->server->work))
		return false;
	MHD_suspend_connection(exchange->connection);
	http_work_add(exchange->server->work, &exchange->delay, now_ns + SLOT_RETRY_NS);
	return true;
}

static enum MHD_Result begin_body(struct exchange *exchange)
{
	exchange->has_slot = jmap_slot_take(exchange->route->slot, exchange->user.who.account);
	if (!exchange->has_slot && waits_for_slot(exchange))
		return MHD_YES;
	if (!exchange->has_slot) {
		exchange_reply(exchange, jmap_too_many(exchange->route->slot));
		return exchange_send(exchange);
	}
	exchange->body = spool_new();
	exchange->begun_ns = clock_monotonic_ns();
	return MHD_YES;
}

/* Takes a piece of the body. The library cannot respond in the middle of a chunked body, so an
 * oversized body is read and discarded up to twice the limit. Beyond that, the connection is
 * closed. */
static enum MHD_Result take_body(struct exchange *exchange, struct slice bytes)
{
	exchange->body_bytes += bytes.len;
	uint64_t allowed_ns = BODY_GRACE_NS + exchange->body_bytes / KIB(1) * BODY_NS_PER_KIB;
	if (!exchange->body || exchange->body_bytes > 2 * body_limit(exchange) ||
		clock_monotonic_ns() - exchange->begun_ns > allowed_ns)
		return MHD_NO;
	if (exchange->body_bytes <= body_limit(exchange))
		spool_append(exchange->body, bytes);
	return MHD_YES;
}

/* Empty `bytes` mean that the body is complete. */
static enum MHD_Result take_posted(struct exchange *exchange, struct slice bytes)
{
	if (exchange->posted.len + bytes.len > HTTP_DOCUMENT_BODY_MAX ||
		clock_monotonic_ns() - exchange->begun_ns > BODY_GRACE_NS)
		return MHD_NO;
	if (bytes.len) {
		buf_append(&exchange->posted, bytes);
		return MHD_YES;
	}
	exchange_serve_document(exchange, exchange->posted_to);
	return exchange_send(exchange);
}

static enum MHD_Result take_request(void *context, struct MHD_Connection *connection,
	const char *url, const char *method, const char *version, const char *upload,
	size_t *upload_len, void **state)
{
	struct exchange *exchange = *state;
	if (!exchange) {
		*state = new_exchange(context, connection, version);
		return begin(*state, method, url, version);
	}
	if (exchange->is_handed_over)
		return MHD_NO; /* closes the relay's stream, not the client's connection */
	if (exchange->status)
		return exchange_send(exchange);
	/* The login is checked again, because a client can delay the body until long after its
	 * login. */
	if (is_revoked(exchange))
		return MHD_NO;
	struct slice bytes = slice_of(upload, *upload_len);
	*upload_len = 0;
	if (exchange->posted_to)
		return take_posted(exchange, bytes);
	if (bytes.len)
		return take_body(exchange, bytes);
	if (!exchange->is_logged_in)
		return suspend(exchange, LANE_LOGIN, log_in);
	if (!exchange->body)
		return begin_body(exchange);
	if (exchange->body_bytes <= body_limit(exchange))
		return suspend(exchange, exchange->route->lane, run_route);
	exchange_reply(exchange, jmap_too_large(exchange->route->slot));
	return exchange_send(exchange);
}

static void end_request(void *context, struct MHD_Connection *connection, void **state,
	enum MHD_RequestTerminationCode code)
{
	struct exchange *exchange = *state;
	if (exchange->has_slot)
		jmap_slot_release(exchange->route->slot, exchange->user.who.account);
	spool_free(exchange->body);
	spool_free(exchange->file);
	download_release(&exchange->download);
	buf_done(&exchange->text);
	arena_done(&exchange->arena);
	free(exchange);
	*state = NULL;
}

/* ---- The server ---- */

struct error *jmap_server_bind(struct op *op, struct net *net,
	const struct http_document *documents, struct jmap_server **ret_server)
{
	struct jmap_server *server = HEAP_NEW(struct jmap_server);
	const struct http_server_options options = {.take = take_request,
		.end = end_request,
		.context = server,
		.head_bytes = HEAD_BYTES,
		.connections = CONNECTIONS_MAX,
		.is_behind_proxies = true};
	*server = (struct jmap_server){.documents = documents};
	*ret_server = server;
	http_server_init(&server->http, &options);
	TRY(http_server_listen(op, &server->http, net, jmap_config.listen, false));
	return http_server_listen(op, &server->http, net, jmap_config.listen_tls, true);
}

struct error *jmap_server_start(struct op *op, struct jmap_server *server,
	const struct jmap_service *service, const struct auth_backend *auth)
{
	if (!server || !jmap_is_served())
		return NULL;
	server->service = service;
	server->auth = auth;
	server->work = http_work_new("jmap delay", 1, end_delay, NULL);
	return http_server_start(op, &server->http, -1);
}

void jmap_server_stop(struct jmap_server *server)
{
	if (!server || !server->work)
		return;
	http_server_stop_accepting(&server->http);
	http_work_finish(server->work);
	http_server_stop(&server->http, session_shutdown_deadline_ns());
}

void jmap_server_free(struct jmap_server *server)
{
	if (!server)
		return;
	http_work_free(server->work);
	http_server_done(&server->http);
	free(server);
}
