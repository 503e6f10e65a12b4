/* The settings and listeners of the admin API: binds, starts and stops them. */

#include "admin/admin.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/crypto.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "admin/admin_file_token.h"
#include "base/log.h"
#include "base/secret_file.h"
#include "base/text_file.h"
#include "admin/admin_cors.h"
#include "admin/admin_http.h"
#include "admin/admin_login.h"
#include "users/auth/admin_token.h"
#include "mail/store/store.h"
#include "net/session/session_settings.h"

/* The limit on a request's first line and headers together. */
#define HEAD_BYTES KIB(96)
#define PROBE_THREADS 2
#define DNS_THREADS 16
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
	{"admin.listen", SETTING_LIST, &admin_config.listen, .default_value = "",
		.help = "Addresses for the admin API and web page over plain HTTP, separated by commas, such as 127.0.0.1:8080. Tokens are sent unencrypted, so use loopback only."},
	{"admin.listen_tls", SETTING_LIST, &admin_config.listen_tls, .default_value = "",
		.help = "Addresses for the admin API and web page over HTTPS, separated by commas."},
	{"admin.self_service_listen", SETTING_LIST, &admin_config.self_service_listen, .default_value = "",
		.help = "Addresses for the users' self-service page over plain HTTP, separated by commas. Only clients on loopback can log in."},
	{"admin.self_service_listen_tls", SETTING_LIST, &admin_config.self_service_listen_tls, .default_value = "",
		.help = "Addresses for the users' self-service page over HTTPS, separated by commas. They serve nothing else of the admin API, so they can be public."},
	{"admin.token_file", SETTING_FILE, &admin_config.token_file, .default_value = "",
		.help = "File with a token that has full access over HTTP, in addition to those from holdfastctl token. To rotate the token, replace the file and reload; an empty or missing file revokes the token."},
	{"admin.users", SETTING_LIST, &admin_users, .default_value = "", .reloadable = true,
		.help = "Users who have full access over HTTP with their own password and a TOTP code, separated by commas."},
	{"admin.cors_origins", SETTING_LIST, &admin_cors_origins, .default_value = "",
		.help = "Origins of web pages that may call the admin API with a token, separated by commas. * allows all."},
	{"admin.max_message", SETTING_BYTES, &admin_config.max_message_bytes, .default_value = "50 MiB", .min = 1024, .max = 1073741824, .reloadable = true,
		.help = "Maximum size of a message imported by holdfastctl import."},
	{"admin.threads", SETTING_NUMBER, &admin_config.threads, .default_value = "4", .min = 1, .max = 64,
		.help = "Maximum concurrent admin requests, of which one tenant or domain gets at most half. The self-service listeners have as many threads of their own."},
	{"admin.failure_delay", SETTING_DURATION, &admin_config.failure_delay_ms, .default_value = "250 ms", .max = 10000, .reloadable = true,
		.help = "Delay of the response to an invalid token. It doubles with each further failure from the same address, up to 64 times this value."},
	{},
};
/* clang-format on */

uint64_t admin_max_message_bytes(void)
{
	return admin_config.max_message_bytes;
}

uint64_t admin_failure_delay_ms(void)
{
	return admin_config.failure_delay_ms;
}

static struct error *bind_local(struct op *op, struct admin *admin, const char *path)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	if (strlen(path) >= sizeof(address.sun_path))
		return op_fail(op, ERR_INVALID, "the socket path %s is too long", path);
	memcpy(address.sun_path, path, strlen(path));
	admin->socket_path = heap_cstr(slice_from_cstr(path));
	admin->listener = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	/* A killed server may have left its socket. No other server can be using it, because we
	 * hold the data directory's lock. */
	unlink(path);
	mode_t before = umask(0177);
	int bound = bind(admin->listener, (struct sockaddr *)&address, (socklen_t)sizeof(address));
	umask(before);
	if (bound < 0 || listen(admin->listener, 16) < 0)
		return op_fail(
			op, ERR_UNAVAILABLE, "cannot listen on %s: %s", path, strerror(errno));
	return NULL;
}

/* A suspicious token file causes only a warning, because an error would keep the old token in
 * force. */
static void warn_of_odd_token(struct op *op, struct slice token)
{
	const char *problem = NULL;
	if (slice_find_char(token, '\n') < token.len)
		problem = "the file has several lines that are not comments, so no token is valid";
	else if (slice_find_char(token, ' ') < token.len ||
		 slice_find_char(token, '\t') < token.len || slice_starts_with(token, SLICE(";")) ||
		 slice_starts_with(token, SLICE("//")))
		problem = "the whole line is a valid token; only a line that starts with # is a "
			  "comment";

	if (problem)
		log_warn(op, "admin-token-doubtful", FIELD_TEXT("path", admin_config.token_file),
			FIELD_TEXT("problem", problem));
}

struct error *admin_read_token(struct op *op, struct admin *admin)
{
	if (!admin_config.token_file)
		return NULL;
	struct slice token = SLICE("");
	if (access(admin_config.token_file, F_OK) == 0 || errno != ENOENT)
		TRY(secret_file_read_token(op, admin_config.token_file, &token));
	warn_of_odd_token(op, token);

	AUTO_LOCK(&admin->lock);
	admin->token_len = MIN_OF(token.len, sizeof(admin->token));
	memcpy(admin->token, SPAN(token, 0, admin->token_len), admin->token_len);
	text_wipe(token);
	return NULL;
}

static void init_endpoint(struct admin_endpoint *endpoint, struct admin *admin)
{
	bool is_self_service = endpoint == &admin->self_service;
	const struct http_server_options options = {.take = admin_http_take,
		.end = admin_http_end,
		.context = endpoint,
		.head_bytes = HEAD_BYTES,
		.connections = ADMIN_CONNECTIONS_MAX,
		.connections_per_address = CONNECTIONS_OF_ADDRESS_MAX,
		.is_behind_proxies = is_self_service};
	*endpoint = (struct admin_endpoint){.admin = admin,
		.is_local = endpoint == &admin->local,
		.is_self_service = is_self_service};
	http_server_init(&endpoint->server, &options);
}

static struct error *bind_http(struct op *op, struct admin *admin, struct net *net)
{
	struct http_server *users = &admin->self_service.server;
	TRY(admin_read_token(op, admin));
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
	mutex_init(&admin->lock);
	init_endpoint(&admin->local, admin);
	init_endpoint(&admin->http, admin);
	init_endpoint(&admin->self_service, admin);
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

static struct error *open_local_endpoint(struct op *op, struct admin *admin)
{
	if (admin->listener < 0)
		return NULL;
	TRY(http_server_start(op, &admin->local.server, admin->listener));
	admin->listener = -1; /* libmicrohttpd closes the socket */
	return NULL;
}

struct error *admin_start_early(
	struct op *op, struct admin *admin, const struct admin_context *context)
{
	admin->early_context = *context;
	return open_local_endpoint(op, admin);
}

static bool has_self_service(void)
{
	return slice_from_cstr(admin_config.self_service_listen).len ||
	       slice_from_cstr(admin_config.self_service_listen_tls).len;
}

static void start_pool(
	struct admin *admin, enum admin_pool_kind kind, const char *name, unsigned threads)
{
	admin->pools[kind] =
		(struct admin_pool){http_work_new(name, threads, admin_http_work, admin), threads};
}

struct error *admin_start(struct op *op, struct admin *admin)
{
	admin->tokens = admin_tokens_new(mail_store_engine(admin->context->store));
	admin->history = admin_history_start();
	start_pool(admin, POOL_ADMIN, "admin", (unsigned)admin_config.threads);
	start_pool(admin, POOL_PROBES, "probe", PROBE_THREADS);
	start_pool(admin, POOL_DNS, "admin-dns", DNS_THREADS);
	if (has_self_service())
		start_pool(
			admin, POOL_SELF_SERVICE, "self-service", (unsigned)admin_config.threads);
	admin->is_started = true;
	TRY(open_local_endpoint(op, admin));
	if (has_self_service())
		TRY(http_server_start(op, &admin->self_service.server, -1));
	return http_server_start(op, &admin->http.server, -1);
}

void admin_stop(struct admin *admin)
{
	if (!admin)
		return;
	http_server_stop_accepting(&admin->http.server);
	http_server_stop_accepting(&admin->self_service.server);
	/* libmicrohttpd cannot stop while a connection is suspended, so the workers finish
	 * first. */
	for (size_t i = 0; i < ADMIN_POOL_COUNT; i++)
		if (admin->pools[i].work)
			http_work_finish(admin->pools[i].work);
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
	for (size_t i = 0; i < ADMIN_POOL_COUNT; i++) {
		http_work_free(admin->pools[i].work);
		fair_share_done(&admin->pools[i].running);
	}
	fair_share_done(&admin->open_requests);
	mutex_done(&admin->lock);
	admin_history_stop(admin->history);
	admin_tokens_free(admin->tokens);
	free(admin->socket_path);
	OPENSSL_cleanse(admin->token, sizeof(admin->token));
	http_server_done(&admin->local.server);
	http_server_done(&admin->http.server);
	http_server_done(&admin->self_service.server);
	free(admin);
}
