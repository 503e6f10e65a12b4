/* Takes one HTTP request from a listener, through a worker thread, to its response. The listener's
 * thread collects the request, suspends the connection and queues the request in the pool for its
 * kind. A worker authenticates the caller, waits for the tenant's share of the pool, runs the route
 * and resumes the connection. */

#include "admin/admin_http.h"

#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/clock.h"
#include "front/http/document.h"
#include "front/http/guard.h"
#include "admin/admin_cors.h"
#include "admin/admin_login.h"
#include "admin/admin_self_service.h"
#include "admin/james/james.h"
#include "admin/users/admin_phone.h"
#include "users/directory/tenants/tenants.h"

#define UPLOAD_MAX MIB(1)
/* The local socket also takes imported messages, in base64. */
#define LOCAL_UPLOAD_MAX (UPLOAD_MAX + admin_max_message_bytes() / 3 * 4)

/* The time limit from a request's first header to its last byte. */
#define UPLOAD_NS (60 * NS_PER_S)

#define TURN_RETRY_NS (50 * NS_PER_MS)

static bool peer_may_enter(struct MHD_Connection *connection)
{
	struct ucred peer;
	socklen_t len = sizeof(peer);
	if (getsockopt(http_descriptor(connection), SOL_SOCKET, SO_PEERCRED, &peer, &len) < 0)
		return false;
	return peer.uid == 0 || peer.uid == geteuid();
}

static enum MHD_Result send_answer(
	struct MHD_Connection *connection, struct admin_request *request, bool closes)
{
	james_translate_problem(request);
	struct MHD_Response *response = MHD_create_response_from_buffer(
		request->text.len, request->text.ptr, MHD_RESPMEM_MUST_COPY);
	if (!response)
		return MHD_NO;
	const struct {
		const char *name, *value;
	} headers[] = {
		{"Content-Type", request->content_type},
		{"Cache-Control", "no-store"},
		{"X-Content-Type-Options", "nosniff"},
		{"Location", request->location},
		{"ETag", request->etag},
		{"Holdfast-Warning", request->warning},
		{ADMIN_CODE_HEADER, request->pass},
		{"WWW-Authenticate", request->challenge},
		{"Allow", request->allow},
		{"Connection", closes ? "close" : NULL},
	};
	for (size_t i = 0; i < ARRAY_SIZE(headers); i++)
		if (headers[i].value)
			MHD_add_response_header(response, headers[i].name, headers[i].value);
	admin_cors_add_headers(request, response);
	enum MHD_Result result = MHD_queue_response(connection, request->status, response);
	MHD_destroy_response(response);
	return result;
}

static enum MHD_Result send_file(
	struct MHD_Connection *connection, const struct admin_page_file *file)
{
	/* The page may load resources only from this server, and has no inline script or style. */
	static const char policy[] =
		"default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; "
		"img-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";
	struct MHD_Response *response = MHD_create_response_from_buffer(
		file->len, (void *)(uintptr_t)file->bytes, MHD_RESPMEM_PERSISTENT);
	if (!response)
		return MHD_NO;
	MHD_add_response_header(response, "Content-Type", file->content_type);
	MHD_add_response_header(response, "Content-Security-Policy", policy);
	MHD_add_response_header(response, "Referrer-Policy", "no-referrer");
	MHD_add_response_header(response, "X-Content-Type-Options", "nosniff");
	MHD_add_response_header(response, "Cache-Control", "no-cache");
	enum MHD_Result result = MHD_queue_response(connection, MHD_HTTP_OK, response);
	MHD_destroy_response(response);
	return result;
}

static enum MHD_Result refuse(struct MHD_Connection *connection, struct admin_request *request,
	unsigned status, const char *why)
{
	admin_refuse(request, status, why);
	return send_answer(connection, request, true);
}

struct argument_reader {
	struct admin_request *request;
	bool is_broken;
};

static enum MHD_Result read_argument(
	void *context, enum MHD_ValueKind kind, const char *name, const char *value)
{
	struct argument_reader *reader = context;
	reader->is_broken = reader->is_broken || !admin_add_argument(reader->request, name, value);
	return MHD_YES;
}

static bool read_arguments(struct admin_request *request)
{
	struct argument_reader reader = {.request = request};
	MHD_get_connection_values(
		request->connection, MHD_GET_ARGUMENT_KIND, read_argument, &reader);
	return !reader.is_broken;
}

/* Returns the header's value, with a NULL ptr only if the header is absent. An empty header, as
 * from a script's unset variable, must not make the request unconditional. */
static struct slice condition(struct MHD_Connection *connection, const char *name)
{
	const char *value = MHD_lookup_connection_value(connection, MHD_HEADER_KIND, name);
	return value ? slice_of(value, strlen(value)) : SLICE_NONE;
}

static enum MHD_Result begin_request(struct admin_endpoint *endpoint,
	struct MHD_Connection *connection, const char *url, const char *method, const char *version,
	void **state)
{
	struct admin_request *request = HEAP_NEW(struct admin_request);
	*request = (struct admin_request){0};
	op_init(&request->op, "admin");
	request->context = &endpoint->admin->early_context;
	if (endpoint->admin->is_started) {
		request->context = endpoint->admin->context;
		request->tokens = endpoint->admin->tokens;
		request->history = endpoint->admin->history;
		request->pool =
			&endpoint->admin->pools[endpoint->is_self_service ? POOL_SELF_SERVICE
									  : POOL_ADMIN];
		request->work = request->pool->work;
	}
	request->connection = connection;
	request->is_local = endpoint->is_local;
	request->is_self_service = endpoint->is_self_service;
	request->is_tls = !endpoint->is_local &&
			  relay_is_tls(&endpoint->server.relay, http_descriptor(connection));
	request->method = arena_cstr(&request->op.arena, slice_from_cstr(method));
	request->upload = buf_in(&request->op.arena);
	request->text = buf_in(&request->op.arena);
	*state = request;
	const char *fault = http_guard(connection, version);
	if (fault)
		return refuse(connection, request, MHD_HTTP_BAD_REQUEST, fault);
	request->origin = endpoint->is_self_service ? NULL : admin_cors_origin(connection);
	if (admin_is_preflight(request)) {
		request->status = MHD_HTTP_NO_CONTENT;
		request->is_answered = true;
		return MHD_YES;
	}
	const struct admin_page_file *file =
		admin_page_find(method, url, endpoint->is_self_service);
	if (file)
		return send_file(connection, file);
	const struct http_document *document =
		endpoint->is_self_service && request->context->documents &&
				strcmp(method, "GET") == 0
			? http_document_find(request->context->documents, url)
			: NULL;
	if (document)
		return send_file(connection, &(struct admin_page_file){url, document->content_type,
						     document->text, strlen(document->text)});
	if (endpoint->is_self_service && strcmp(method, "GET") == 0 &&
		strcmp(url, PHONE_PROFILE_PATH) == 0) {
		admin_answer_phone_profile(request);
		return MHD_YES;
	}
	if (endpoint->is_local && !peer_may_enter(connection))
		return refuse(connection, request, MHD_HTTP_FORBIDDEN, "access denied");
	if (!admin_path_parse(request, url))
		return refuse(connection, request, MHD_HTTP_NOT_FOUND, "invalid path");
	if (!read_arguments(request))
		return refuse(connection, request, MHD_HTTP_BAD_REQUEST,
			"a query parameter is malformed or repeated, or there are too many");
	request->if_match = condition(connection, "If-Match");
	request->if_none_match = condition(connection, "If-None-Match");
	if (endpoint->is_local)
		request->caller =
			(struct admin_caller){.name = SLICE("socket"), .role = ADMIN_ADMIN};
	else
		http_find_peer(connection, &request->peer);
	return MHD_YES;
}

/* Before the stores are open there are no workers, so only the routes that need no store are
 * served. */
static void answer_early(struct admin_request *request)
{
	static const char *const served[] = {"health", "v1/health", "v1/status"};
	const char *allow;
	const struct admin_route *route = admin_route_find(request, &allow);
	request->is_answered = true;
	for (size_t i = 0; route && i < ARRAY_SIZE(served); i++)
		if (strcmp(route->path, served[i]) == 0) {
			admin_answer(request);
			return;
		}
	json_t *findings = admin_findings_json(request);
	const char *why = json_string_value(json_array_get(findings, 0));
	admin_refuse(request, MHD_HTTP_SERVICE_UNAVAILABLE, why ? why : "the node is starting");
	json_decref(findings);
}

static bool is_probe(const struct admin_request *request)
{
	return request->part_count == 1 && !request->is_self_service &&
	       (slice_equal(request->parts[0], SLICE("ready")) ||
		       slice_equal(request->parts[0], SLICE("metrics")));
}

static void choose_pool(struct admin *admin, struct admin_request *request)
{
	const char *allow;
	const struct admin_route *route = admin_route_find(request, &allow);
	if (is_probe(request))
		request->pool = &admin->pools[POOL_PROBES];
	else if (route && route->waits_for_dns && !request->is_self_service)
		request->pool = &admin->pools[POOL_DNS];
	request->work = request->pool->work;
}

enum MHD_Result admin_http_take(void *context, struct MHD_Connection *connection, const char *url,
	const char *method, const char *version, const char *upload, size_t *upload_len,
	void **state)
{
	struct admin_endpoint *endpoint = context;
	if (!*state)
		return begin_request(endpoint, connection, url, method, version, state);
	struct admin_request *request = *state;
	if (*upload_len) {
		if (clock_monotonic_ns() - request->op.begun_ns > UPLOAD_NS)
			return MHD_NO;
		uint64_t most = endpoint->is_local ? LOCAL_UPLOAD_MAX : UPLOAD_MAX;
		request->is_too_big =
			request->is_too_big || request->upload.len + *upload_len > most;
		if (!request->is_too_big)
			buf_append(&request->upload, slice_of(upload, *upload_len));
		*upload_len = 0;
		return MHD_YES;
	}
	if (!request->is_answered && !request->work)
		answer_early(request);
	/* The liveness check bypasses the workers, so that it succeeds while they are all busy. */
	if (!request->is_answered && request->part_count == 1 &&
		strcmp(request->method, "GET") == 0 &&
		slice_equal(request->parts[0], SLICE("health"))) {
		admin_answer(request);
		request->is_answered = true;
	}
	if (request->is_answered)
		return send_answer(connection, request, false);
	choose_pool(endpoint->admin, request);
	if (!http_work_begin(request->work))
		return refuse(connection, request, MHD_HTTP_SERVICE_UNAVAILABLE,
			"the server is stopping");
	MHD_suspend_connection(connection);
	http_work_add(request->work, &request->job, 0);
	return MHD_YES;
}

static struct error *find_caller(struct admin *admin, struct admin_request *request)
{
	if (request->is_local)
		return NULL;
	/* The actor is set before the login, because a login can change the account, as when it
	 * uses a recovery code. */
	request->op.actor = (struct actor){.kind = ACTOR_USER,
		.protocol = request->is_self_service ? SLICE("self-service") : SLICE("admin"),
		.address = slice_from_cstr(request->peer.text)};
	if (request->is_self_service)
		return self_service_admit(request);

	mutex_lock(&admin->lock);
	const struct slice token =
		arena_dup(&request->op.arena, slice_of(admin->token, admin->token_len));
	mutex_unlock(&admin->lock);
	return admin_find_caller(request, token);
}

/* A domain's token uses the share of the domain's tenant. If the domain has no tenant, the token
 * gets a share of its own. */
static uint64_t share_key_of(struct admin_request *request)
{
	const struct admin_caller *caller = &request->caller;
	if (caller->tenant.len)
		return fair_share_key(caller->tenant);
	const uint64_t key =
		tenant_share_key(&request->op, request->context->accounts, caller->domains);
	return key || request->is_self_service ? key : fair_share_key(caller->domains);
}

enum admission { ADMITTED, MUST_WAIT, TOO_MANY };

static enum admission take_thread(struct admin *admin, struct admin_request *request)
{
	struct admin_pool *pool = request->pool;
	const uint64_t key = request->share_key;
	AUTO_LOCK(&admin->lock);
	if (!request->is_waiting) {
		if (!fair_share_allows(&admin->open_requests, ADMIN_CONNECTIONS_MAX, key, 1))
			return TOO_MANY;
		fair_share_take(&admin->open_requests, key, 1);
	}

	request->is_waiting = !fair_share_allows(&pool->running, pool->threads, key, 1);
	if (request->is_waiting)
		return MUST_WAIT;
	fair_share_take(&pool->running, key, 1);
	return ADMITTED;
}

static void release_thread(struct admin *admin, struct admin_request *request)
{
	AUTO_LOCK(&admin->lock);
	fair_share_release(&request->pool->running, request->share_key, 1);
	fair_share_release(&admin->open_requests, request->share_key, 1);
}

/* Returns the time at which the request must run again, or 0 if it is answered. A request that
 * waits for its share keeps its caller, because a one-time code cannot be checked twice. */
static uint64_t try_to_answer(struct admin *admin, struct admin_request *request)
{
	struct arena_mark mark = arena_mark(&request->op.arena);
	if (!request->is_waiting) {
		struct error *err = find_caller(admin, request);
		if (err) {
			admin_answer_error(request, err);
			return 0;
		}
		request->share_key = share_key_of(request);
	}

	const enum admission admission = take_thread(admin, request);
	if (admission == MUST_WAIT)
		return clock_monotonic_ns() + TURN_RETRY_NS;
	if (admission == TOO_MANY) {
		admin_refuse(request, MHD_HTTP_TOO_MANY_REQUESTS,
			"the tenant has too many requests under way");
		return 0;
	}

	uint64_t again_ns = 0;
	if (james_has_path(request))
		again_ns = james_answer(request);
	else
		admin_answer(request);
	release_thread(admin, request);

	if (again_ns) {
		/* The caller is cleared, so that the token is checked again in each run. */
		if (!request->is_local)
			request->caller = (struct admin_caller){0};
		request->pass = NULL;
		arena_release(&request->op.arena, mark);
	}
	return again_ns;
}

/* Runs on a worker's thread. After MHD_resume_connection the request may be freed at any moment, so
 * it must not be touched. */
void admin_http_work(void *context, struct http_job *job)
{
	struct admin *admin = context;
	struct admin_request *request =
		(struct admin_request *)((char *)job - offsetof(struct admin_request, job));
	struct http_work *work = request->work;
	if (!request->is_answered) {
		const uint64_t again_ns = try_to_answer(admin, request);
		if (again_ns) {
			http_work_add(work, job, again_ns);
			return;
		}
		request->is_answered = true;
		if (request->hold_ms) {
			http_work_add(
				work, job, clock_monotonic_ns() + request->hold_ms * NS_PER_MS);
			return;
		}
	}
	MHD_resume_connection(request->connection);
	http_work_end(work);
}

void admin_http_end(void *context, struct MHD_Connection *connection, void **state,
	enum MHD_RequestTerminationCode code)
{
	struct admin_request *request = *state;
	json_decref(request->body);
	json_decref(request->answer);
	op_done(&request->op);
	free(request);
	*state = NULL;
}
