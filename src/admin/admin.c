#include "admin/admin.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/crypto.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/sync.h"
#include "base/secret_file.h"
#include "base/text_file.h"
#include "admin/admin_cors.h"
#include "admin/admin_login.h"
#include "admin/admin_self_service.h"
#include "admin/users/admin_phone.h"
#include "users/auth/admin_token.h"
#include "admin/james/james.h"
#include "front/http/document.h"
#include "front/http/guard.h"
#include "mail/store/store.h"
#include "net/session/session_settings.h"

#define UPLOAD_MAX MIB(1)
/* On the local socket messages come too, in base64. */
#define LOCAL_UPLOAD_MAX (UPLOAD_MAX + admin_config.max_message_bytes / 3 * 4)

/* From a request's first header to its last byte. */
#define UPLOAD_NS (60 * NS_PER_S)
/* The first line and the headers of a request must have room in this. */
#define HEAD_BYTES KIB(96)
#define CONNECTIONS_MAX 256
#define CONNECTIONS_OF_ADDRESS_MAX 64

static struct {
	const char *listen, *listen_tls;
	const char *self_service_listen, *self_service_listen_tls;
	const char *token_file;
	uint64_t threads;
	uint64_t failure_delay_ms;
	uint64_t max_message_bytes;
} admin_config;

/* clang-format off */
const struct setting admin_settings[] = {
	{"admin.listen", SETTING_LIST, &admin_config.listen, "", 0, 0, NULL, false,
		"Addresses for the admin API and web page over plain HTTP, separated by commas, such as 127.0.0.1:8080. Tokens are sent unencrypted, so use loopback only."},
	{"admin.listen_tls", SETTING_LIST, &admin_config.listen_tls, "", 0, 0, NULL, false,
		"Addresses for the admin API and web page over HTTPS, separated by commas."},
	{"admin.self_service_listen", SETTING_LIST, &admin_config.self_service_listen, "", 0, 0, NULL, false,
		"Addresses for the users' self-service page over plain HTTP, separated by commas. Only clients on loopback can log in."},
	{"admin.self_service_listen_tls", SETTING_LIST, &admin_config.self_service_listen_tls, "", 0, 0, NULL, false,
		"Addresses for the users' self-service page over HTTPS, separated by commas. They serve nothing else of the admin API, so they can be public."},
	{"admin.token_file", SETTING_FILE, &admin_config.token_file, "", 0, 0, NULL, false,
		"File with a token that has full access over HTTP, in addition to those from holdfastctl token."},
	{"admin.users", SETTING_LIST, &admin_users, "", 0, 0, NULL, true,
		"Users who have full access over HTTP with their own password and a TOTP code, separated by commas."},
	{"admin.cors_origins", SETTING_LIST, &admin_cors_origins, "", 0, 0, NULL, false,
		"Origins of web pages that may call the admin API with a token, separated by commas. * allows all."},
	{"admin.max_message", SETTING_BYTES, &admin_config.max_message_bytes, "50 MiB", 1024, 1073741824, NULL, true,
		"Maximum size of a message imported by holdfastctl import."},
	{"admin.threads", SETTING_NUMBER, &admin_config.threads, "4", 1, 64, NULL, false,
		"Maximum concurrent admin requests. The self-service listeners have as many threads of their own."},
	{"admin.failure_delay", SETTING_DURATION, &admin_config.failure_delay_ms, "250 ms", 0, 10000, NULL, true,
		"Delay of the response to an invalid token. It doubles with each further failure from the same address, up to 64 times this value."},
};
const size_t admin_setting_count = ARRAY_SIZE(admin_settings);
/* clang-format on */

/* One door: the local socket, or HTTP. */
struct door {
	struct admin *admin;
	bool is_local, is_self_service;
	struct http_server server;
};

struct admin {
	const struct admin_context *context;
	struct admin_context early_context; /* in its place until is_started */
	atomic_bool is_started;
	char token[256];
	size_t token_len;
	char *socket_path;
	int listener; /* of the local socket, until its daemon has it */
	struct admin_tokens *tokens;
	struct http_work *work;
	struct http_work
		*self_service_work; /* separate, so that logins cannot starve administrators */
	struct admin_history *history;
	struct door local;
	struct door http;
	struct door self_service;
};

uint64_t admin_max_message_bytes(void)
{
	return admin_config.max_message_bytes;
}

uint64_t admin_failure_delay_ms(void)
{
	return admin_config.failure_delay_ms;
}

/* ---- requests ---- */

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
	/* Nothing but what comes from here, and no script or style within the page itself. */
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

static enum MHD_Result begin_request(struct door *door, struct MHD_Connection *connection,
	const char *url, const char *method, const char *version, void **state)
{
	struct admin_request *request = HEAP_NEW(struct admin_request);
	*request = (struct admin_request){0};
	op_init(&request->op, "admin");
	request->context = &door->admin->early_context;
	if (door->admin->is_started) {
		request->context = door->admin->context;
		request->tokens = door->admin->tokens;
		request->history = door->admin->history;
		request->work =
			door->is_self_service ? door->admin->self_service_work : door->admin->work;
	}
	request->connection = connection;
	request->is_local = door->is_local;
	request->is_self_service = door->is_self_service;
	request->is_tls =
		!door->is_local && relay_is_tls(&door->server.relay, http_descriptor(connection));
	request->method = arena_cstr(&request->op.arena, slice_from_cstr(method));
	request->upload = buf_in(&request->op.arena);
	request->text = buf_in(&request->op.arena);
	*state = request;
	const char *fault = http_guard(connection, version);
	if (fault)
		return refuse(connection, request, MHD_HTTP_BAD_REQUEST, fault);
	request->origin = door->is_self_service ? NULL : admin_cors_origin(connection);
	if (admin_is_preflight(request)) {
		request->status = MHD_HTTP_NO_CONTENT;
		request->is_answered = true;
		return MHD_YES;
	}
	const struct admin_page_file *file = admin_page_find(method, url, door->is_self_service);
	if (file)
		return send_file(connection, file);
	const struct http_document *document =
		door->is_self_service && request->context->documents && strcmp(method, "GET") == 0
			? http_document_find(request->context->documents, url)
			: NULL;
	if (document)
		return send_file(connection, &(struct admin_page_file){url, document->content_type,
						     document->text, strlen(document->text)});
	if (door->is_self_service && strcmp(method, "GET") == 0 &&
		strcmp(url, PHONE_PROFILE_PATH) == 0) {
		admin_answer_phone_profile(request);
		return MHD_YES;
	}
	if (door->is_local && !peer_may_enter(connection))
		return refuse(connection, request, MHD_HTTP_FORBIDDEN, "access denied");
	if (!admin_path_parse(request, url))
		return refuse(connection, request, MHD_HTTP_NOT_FOUND, "invalid path");
	if (!read_arguments(request))
		return refuse(connection, request, MHD_HTTP_BAD_REQUEST,
			"a query parameter is malformed or repeated, or there are too many");
	if (door->is_local)
		request->caller =
			(struct admin_caller){.name = SLICE("socket"), .role = ADMIN_ADMIN};
	else
		http_find_peer(connection, &request->peer);
	return MHD_YES;
}

/* Before the stores are open there are no workers, and only routes that need no store work. */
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

static enum MHD_Result take_request(void *context, struct MHD_Connection *connection,
	const char *url, const char *method, const char *version, const char *upload,
	size_t *upload_len, void **state)
{
	struct door *door = context;
	if (!*state)
		return begin_request(door, connection, url, method, version, state);
	struct admin_request *request = *state;
	if (*upload_len) {
		if (clock_monotonic_ns() - request->op.begun_ns > UPLOAD_NS)
			return MHD_NO;
		uint64_t most = door->is_local ? LOCAL_UPLOAD_MAX : UPLOAD_MAX;
		request->is_too_big =
			request->is_too_big || request->upload.len + *upload_len > most;
		if (!request->is_too_big)
			buf_append(&request->upload, slice_of(upload, *upload_len));
		*upload_len = 0;
		return MHD_YES;
	}
	if (!request->is_answered && !request->work)
		answer_early(request);
	/* However busy those are who work on the others: the process lives. */
	if (!request->is_answered && request->part_count == 1 &&
		strcmp(request->method, "GET") == 0 &&
		slice_equal(request->parts[0], SLICE("health"))) {
		admin_answer(request);
		request->is_answered = true;
	}
	if (request->is_answered)
		return send_answer(connection, request, false);
	if (!http_work_begin(request->work))
		return refuse(connection, request, MHD_HTTP_SERVICE_UNAVAILABLE,
			"the server is stopping");
	MHD_suspend_connection(connection);
	http_work_add(request->work, &request->job, 0);
	return MHD_YES;
}

static struct error *find_caller(const struct admin *admin, struct admin_request *request)
{
	if (request->is_local)
		return NULL;
	if (request->is_self_service)
		return self_service_admit(request);
	return admin_find_caller(request, slice_of(admin->token, admin->token_len));
}

/* On a worker's thread. What a job has resumed is not its own any more. */
static void work_on(void *context, struct http_job *job)
{
	struct admin *admin = context;
	struct admin_request *request =
		(struct admin_request *)((char *)job - offsetof(struct admin_request, job));
	struct http_work *work = request->work;
	if (!request->is_answered) {
		struct arena_mark mark = arena_mark(&request->op.arena);
		uint64_t again_ns = 0;
		struct error *err = find_caller(admin, request);
		if (err)
			admin_answer_error(request, err);
		else if (james_has_path(request))
			again_ns = james_answer(request);
		else
			admin_answer(request);
		if (again_ns) {
			/* The token is checked again each time. */
			if (!request->is_local)
				request->caller = (struct admin_caller){0};
			request->pass = NULL;
			arena_release(&request->op.arena, mark);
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

static void end_request(void *context, struct MHD_Connection *connection, void **state,
	enum MHD_RequestTerminationCode code)
{
	struct admin_request *request = *state;
	json_decref(request->body);
	json_decref(request->answer);
	op_done(&request->op);
	free(request);
	*state = NULL;
}

/* ---- doors ---- */

static struct error *bind_local(struct op *op, struct admin *admin, const char *path)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	if (strlen(path) >= sizeof(address.sun_path))
		return op_fail(op, ERR_INVALID, "the socket path %s is too long", path);
	memcpy(address.sun_path, path, strlen(path));
	admin->socket_path = heap_cstr(slice_from_cstr(path));
	admin->listener = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	/* A socket that a killed server left behind; the data directory is locked by us. */
	unlink(path);
	mode_t before = umask(0177);
	int bound = bind(admin->listener, (struct sockaddr *)&address, (socklen_t)sizeof(address));
	umask(before);
	if (bound < 0 || listen(admin->listener, 16) < 0)
		return op_fail(
			op, ERR_UNAVAILABLE, "cannot listen on %s: %s", path, strerror(errno));
	return NULL;
}

static struct error *read_token(struct op *op, struct admin *admin)
{
	if (!admin_config.token_file)
		return NULL;
	struct slice token;
	TRY(secret_file_read_token(op, admin_config.token_file, &token));
	admin->token_len = MIN_OF(token.len, sizeof(admin->token));
	memcpy(admin->token, token.ptr, admin->token_len);
	text_wipe(token);
	return NULL;
}

static void init_door(struct door *door, struct admin *admin)
{
	bool is_self_service = door == &admin->self_service;
	const struct http_server_options options = {.take = take_request,
		.end = end_request,
		.context = door,
		.head_bytes = HEAD_BYTES,
		.connections = CONNECTIONS_MAX,
		.connections_per_address = CONNECTIONS_OF_ADDRESS_MAX,
		.is_behind_proxies = is_self_service};
	*door = (struct door){.admin = admin,
		.is_local = door == &admin->local,
		.is_self_service = is_self_service};
	http_server_init(&door->server, &options);
}

static struct error *bind_http(struct op *op, struct admin *admin, struct net *net)
{
	struct http_server *users = &admin->self_service.server;
	TRY(read_token(op, admin));
	TRY(http_server_listen(op, users, net, admin_config.self_service_listen, false));
	TRY(http_server_listen(op, users, net, admin_config.self_service_listen_tls, true));
	TRY(http_server_listen(op, &admin->http.server, net, admin_config.listen, false));
	return http_server_listen(op, &admin->http.server, net, admin_config.listen_tls, true);
}

struct error *admin_bind(struct op *op, struct net *net, const char *socket_path,
	const struct admin_context *context, struct admin **ret_admin)
{
	struct admin *admin = HEAP_NEW(struct admin);
	*admin = (struct admin){.context = context, .listener = -1};
	init_door(&admin->local, admin);
	init_door(&admin->http, admin);
	init_door(&admin->self_service, admin);
	struct error *err = bind_local(op, admin, socket_path);
	if (!err)
		err = bind_http(op, admin, net);
	if (err) {
		admin_stop(admin);
		admin_free(admin);
		return err;
	}
	*ret_admin = admin;
	return NULL;
}

static struct error *open_local_door(struct op *op, struct admin *admin)
{
	if (admin->listener < 0)
		return NULL;
	TRY(http_server_start(op, &admin->local.server, admin->listener));
	admin->listener = -1; /* the daemon closes it */
	return NULL;
}

struct error *admin_start_early(
	struct op *op, struct admin *admin, const struct admin_context *context)
{
	admin->early_context = *context;
	return open_local_door(op, admin);
}

static bool has_self_service(void)
{
	return slice_from_cstr(admin_config.self_service_listen).len ||
	       slice_from_cstr(admin_config.self_service_listen_tls).len;
}

struct error *admin_start(struct op *op, struct admin *admin)
{
	admin->tokens = admin_tokens_new(mail_store_engine(admin->context->store));
	admin->history = admin_history_start();
	admin->work = http_work_new("admin", (unsigned)admin_config.threads, work_on, admin);
	if (has_self_service())
		admin->self_service_work = http_work_new(
			"self-service", (unsigned)admin_config.threads, work_on, admin);
	admin->is_started = true;
	TRY(open_local_door(op, admin));
	if (admin->self_service_work)
		TRY(http_server_start(op, &admin->self_service.server, -1));
	return http_server_start(op, &admin->http.server, -1);
}

void admin_stop(struct admin *admin)
{
	if (!admin)
		return;
	http_server_stop_accepting(&admin->http.server);
	http_server_stop_accepting(&admin->self_service.server);
	/* A daemon ends only when none of its connections is suspended. */
	if (admin->work)
		http_work_finish(admin->work);
	if (admin->self_service_work)
		http_work_finish(admin->self_service_work);
	uint64_t deadline_ns = session_shutdown_deadline_ns();
	http_server_stop(&admin->local.server, deadline_ns);
	http_server_stop(&admin->http.server, deadline_ns);
	http_server_stop(&admin->self_service.server, deadline_ns);
	if (admin->listener >= 0)
		close(admin->listener);
	admin->listener = -1;
	if (admin->socket_path)
		unlink(admin->socket_path);
}

void admin_free(struct admin *admin)
{
	if (!admin)
		return;
	http_work_free(admin->work);
	http_work_free(admin->self_service_work);
	admin_history_stop(admin->history);
	admin_tokens_free(admin->tokens);
	free(admin->socket_path);
	OPENSSL_cleanse(admin->token, sizeof(admin->token));
	http_server_done(&admin->local.server);
	http_server_done(&admin->http.server);
	http_server_done(&admin->self_service.server);
	free(admin);
}
