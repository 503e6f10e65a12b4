/* The HTTP listener of acme.listen, which answers certificate challenges and nothing else. */

#include "admin/admin_acme.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/log.h"
#include "front/http/server.h"
#include "storage/cluster/challenges.h"

#define CHALLENGE_PATH "/.well-known/acme-challenge/"
#define READ_TIMEOUT_NS (2 * NS_PER_S)
#define CONNECTIONS_MAX 256

static const char *addresses;

/* clang-format off */
const struct setting acme_settings[] = {
	{"acme.listen", SETTING_LIST, &addresses, .default_value = "",
		.help = "In a cluster: addresses, such as *:80, that answer the certificate challenges of every node over plain HTTP, and nothing else."},
	{},
};
/* clang-format on */

struct acme_server {
	struct http_server http;
	struct engine *engine;
	atomic_bool is_stopping;
};

bool acme_is_served(void)
{
	return addresses != NULL;
}

/* Looks up the response to a challenge. The lookup blocks the listener's only thread, so outside
 * clients can cause at most one read of the store at a time. */
static unsigned find_answer(
	struct op *op, struct acme_server *server, struct slice path, struct slice *ret_text)
{
	if (!slice_starts_with(path, SLICE(CHALLENGE_PATH)))
		return MHD_HTTP_NOT_FOUND;
	if (server->is_stopping)
		return MHD_HTTP_SERVICE_UNAVAILABLE;
	op->deadline_ns = clock_monotonic_ns() + READ_TIMEOUT_NS;
	struct error *err = challenge_find(
		op, server->engine, slice_from(path, strlen(CHALLENGE_PATH)), ret_text);
	if (!err)
		return ret_text->len ? MHD_HTTP_OK : MHD_HTTP_NOT_FOUND;
	log_info(op, "challenge-unread", FIELD_ERROR(op, err));
	return MHD_HTTP_SERVICE_UNAVAILABLE;
}

/* The response is queued in libmicrohttpd's first call for a request. That closes the connection,
 * so no body is ever read. */
static enum MHD_Result take_request(void *context, struct MHD_Connection *connection,
	const char *url, const char *method, const char *version, const char *upload,
	size_t *upload_len, void **state)
{
	AUTO_OP(op, "acme");
	struct slice text = SLICE_NONE;
	*state = context;
	const unsigned status = strcmp(method, "GET") == 0
					? find_answer(&op, context, slice_from_cstr(url), &text)
					: MHD_HTTP_METHOD_NOT_ALLOWED;
	struct MHD_Response *response = MHD_create_response_from_buffer(
		text.len, arena_cstr(&op.arena, text), MHD_RESPMEM_MUST_COPY);
	if (!response)
		return MHD_NO;
	enum MHD_Result result = MHD_add_response_header(response, "Content-Type", "text/plain");
	if (result == MHD_YES)
		result = MHD_queue_response(connection, status, response);
	MHD_destroy_response(response);
	return result;
}

static void end_request(void *context, struct MHD_Connection *connection, void **state,
	enum MHD_RequestTerminationCode code)
{
	*state = NULL;
}

struct error *acme_server_bind(struct op *op, struct net *net, struct acme_server **ret_server)
{
	*ret_server = NULL;
	if (!addresses)
		return NULL;
	struct acme_server *server = *ret_server = HEAP_NEW(struct acme_server);
	const struct http_server_options options = {.take = take_request,
		.end = end_request,
		.context = server,
		.head_bytes = KIB(16),
		.connections = CONNECTIONS_MAX,
		.is_behind_proxies = true};
	http_server_init(&server->http, &options);
	return http_server_listen(op, &server->http, net, addresses, false);
}

struct error *acme_server_start(struct op *op, struct acme_server *server, struct engine *engine)
{
	if (!server)
		return NULL;
	server->engine = engine;
	return http_server_start(op, &server->http, -1);
}

void acme_server_stop(struct acme_server *server)
{
	if (!server)
		return;
	server->is_stopping = true;
	http_server_stop(&server->http, clock_monotonic_ns() + READ_TIMEOUT_NS);
}

void acme_server_free(struct acme_server *server)
{
	if (server)
		http_server_done(&server->http);
	free(server);
}
