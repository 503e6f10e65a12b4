/* Pools LDAP connections, and fails over between servers. */

#include "wire/ldap/client.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/digest.h"
#include "base/health.h"
#include "base/log.h"
#include "base/metric.h"
#include "base/secret_file.h"
#include "base/sync.h"

#define IDLE_LINKS_MAX 8
#define RETRY_AFTER_NS NS_PER_S

METRIC_COUNTER(requests, "ldap_requests_total", "LDAP searches and password checks");
METRIC_COUNTER(failures, "ldap_failures_total",
	"LDAP requests that no server completed, so that a client got a temporary failure");
METRIC_GAUGE(servers_down, "ldap_servers_down", "LDAP servers whose last request failed");
HEALTH_SIGNAL(ldap_fails, HEALTH_LOGINS, 1,
	"LDAP requests fail, so its users cannot log in and their mail is deferred; check the LDAP "
	"servers and the ldap settings",
	.traits = HEALTH_IS_OUTAGE);

/* A connection that has checked a password has that user's rights, so it never searches. */
enum purpose { FOR_SEARCHES, FOR_PASSWORDS, PURPOSE_COUNT };

struct server {
	char *url;
	struct mutex lock;
	struct ldap_link *idle[PURPOSE_COUNT][IDLE_LINKS_MAX];
	size_t idle_count[PURPOSE_COUNT];
	uint64_t retry_ns; /* 0: the server works */
	char problem[HEALTH_DETAIL_MAX];
};

struct ldap_client {
	const struct ldap_client_config *config;
	atomic_size_t preferred; /* the server that worked last */
	size_t count;
	struct server servers[];
};

struct request {
	enum purpose purpose;
	const struct ldap_query *query;
	struct slice dn, password;
	struct slice result;
	bool is_valid;
};

struct ldap_client *ldap_client_new(const struct ldap_client_config *config)
{
	struct slice rest = slice_from_cstr(config->urls), url;
	size_t count = 0;
	while (slice_split(&rest, ' ', &url))
		count++;
	struct ldap_client *client = heap_alloc(sizeof(*client) + count * sizeof(struct server));
	*client = (struct ldap_client){.config = config};
	for (rest = slice_from_cstr(config->urls); slice_split(&rest, ' ', &url);) {
		struct server *server = &client->servers[client->count++];
		*server = (struct server){.url = heap_alloc(url.len + 1)};
		snprintf(server->url, url.len + 1, SLICE_FMT, SLICE_ARG(url));
		mutex_init(&server->lock);
	}
	return client;
}

static struct ldap_link *take_idle(struct server *server, enum purpose purpose)
{
	AUTO_LOCK(&server->lock);
	size_t *count = &server->idle_count[purpose];
	return *count ? server->idle[purpose][--*count] : NULL;
}

static bool keep_idle(struct server *server, enum purpose purpose, struct ldap_link *link)
{
	AUTO_LOCK(&server->lock);
	if (server->idle_count[purpose] == IDLE_LINKS_MAX)
		return false;
	server->idle[purpose][server->idle_count[purpose]++] = link;
	return true;
}

static void close_idle(struct server *server)
{
	struct ldap_link *link;
	while ((link = take_idle(server, FOR_SEARCHES)) ||
		(link = take_idle(server, FOR_PASSWORDS)))
		ldap_link_close(link);
}

void ldap_client_free(struct ldap_client *client)
{
	for (size_t i = 0; i < client->count; i++) {
		close_idle(&client->servers[i]);
		mutex_done(&client->servers[i].lock);
		free(client->servers[i].url);
	}
	free(client);
}

/* The last bind of ldap.bind_dn, if it was refused. */
static struct {
	struct mutex lock;
	uint8_t password[SHA256_SIZE];
	char reason[HEALTH_DETAIL_MAX]; /* empty: it was not */
} refusal = {.lock = MUTEX_INIT};

static void record_refusal(const char *password, const char *reason)
{
	AUTO_LOCK(&refusal.lock);
	sha256_of(slice_from_cstr(password), refusal.password);
	health_copy_detail(refusal.reason, reason);
}

void ldap_forget_refusal(void)
{
	record_refusal("", "");
}

static struct error *recall_refusal(struct op *op, const char *password_file)
{
	const char *password;
	uint8_t digest[SHA256_SIZE];
	TRY(secret_file_read(op, password_file, &password));
	sha256_of(slice_from_cstr(password), digest);

	AUTO_LOCK(&refusal.lock);
	if (!refusal.reason[0] || memcmp(digest, refusal.password, SHA256_SIZE) != 0)
		return NULL;
	return op_fail(op, ERR_UNAVAILABLE, "%s", refusal.reason);
}

static struct error *bind_for_searches(
	struct op *op, const struct ldap_client_config *config, struct ldap_link *link)
{
	const char *password;
	bool is_valid;
	TRY(secret_file_read(op, config->password_file, &password));
	TRY(ldap_link_bind(
		op, link, slice_from_cstr(config->bind_dn), slice_from_cstr(password), &is_valid));
	struct error *err =
		is_valid ? NULL
			 : op_fail(op, ERR_DENIED,
				   "the server refuses ldap.bind_dn or its password (%s)",
				   ldap_link_refusal(op, link));
	record_refusal(password, err ? err->message : "");
	return err;
}

static struct error *open_link(struct op *op, const struct ldap_client_config *config,
	const char *url, enum purpose purpose, struct ldap_link **ret_link)
{
	TRY(ldap_link_open(op, url, &config->link, ret_link));
	if (purpose != FOR_SEARCHES || !config->bind_dn)
		return NULL;
	struct error *err = bind_for_searches(op, config, *ret_link);
	if (!err)
		return NULL;
	ldap_link_close(*ret_link);
	return op_fail(op, ERR_UNAVAILABLE, "%s", err->message);
}

static bool is_broken(const struct error *err)
{
	return err && err->kind == ERR_UNAVAILABLE;
}

/* Sends the request on the link, and then returns the link to the pool or closes it. */
static struct error *send_on(
	struct op *op, struct server *server, struct ldap_link *link, struct request *request)
{
	struct error *err = request->purpose == FOR_SEARCHES
				    ? ldap_link_search(op, link, request->query, &request->result)
				    : ldap_link_bind(op, link, request->dn, request->password,
					      &request->is_valid);
	if (is_broken(err) || !keep_idle(server, request->purpose, link))
		ldap_link_close(link);
	return err;
}

/* Tries an idle connection, and then a new one. Servers and firewalls drop idle connections, so
 * only the failure of a new one shows that the server is down. */
static struct error *send_to(struct op *op, const struct ldap_client *client, struct server *server,
	struct request *request)
{
	struct ldap_link *link = take_idle(server, request->purpose);
	if (link) {
		struct error *err = send_on(op, server, link, request);
		if (!is_broken(err))
			return err;
		close_idle(server);
	}
	TRY(open_link(op, client->config, server->url, request->purpose, &link));
	return send_on(op, server, link, request);
}

/* One request at a time tries a server that is down. The others fail at once, so that a silent
 * server does not occupy the threads that also serve local users. */
static struct error *admit(struct op *op, const struct ldap_client *client, struct server *server)
{
	AUTO_LOCK(&server->lock);
	uint64_t now_ns = clock_monotonic_ns();
	if (now_ns < server->retry_ns)
		return op_fail(op, ERR_UNAVAILABLE, "%s", server->problem);
	if (server->retry_ns)
		server->retry_ns =
			now_ns + client->config->link.timeout_ms * NS_PER_MS + RETRY_AFTER_NS;
	return NULL;
}

static void record_outcome(struct op *op, struct server *server, const struct error *err)
{
	AUTO_LOCK(&server->lock);
	bool was_down = server->retry_ns != 0, is_down = is_broken(err);
	server->retry_ns = is_down ? clock_monotonic_ns() + RETRY_AFTER_NS : 0;
	if (is_down)
		snprintf(server->problem, sizeof(server->problem), "%s", err->message);
	if (is_down == was_down)
		return;
	metric_add(&servers_down, is_down ? 1 : -1);
	if (is_down)
		log_warn(op, "ldap-unavailable", FIELD_TEXT("server", server->url),
			FIELD_ERROR(op, err));
	else
		log_info(op, "ldap-available", FIELD_TEXT("server", server->url));
}

static struct error *send_to_any(struct op *op, struct ldap_client *client, struct request *request)
{
	struct buf problems = buf_in(&op->arena);
	size_t first = client->preferred;
	for (size_t i = 0; i < client->count; i++) {
		size_t index = (first + i) % client->count;
		struct server *server = &client->servers[index];
		struct error *err = admit(op, client, server);
		if (!err) {
			err = send_to(op, client, server, request);
			record_outcome(op, server, err);
		}
		if (!err) {
			client->preferred = index;
			return NULL;
		}
		buf_printf(&problems, "%s%s: %s", i ? "; " : "", server->url, err->message);
	}
	return op_fail(op, ERR_UNAVAILABLE, SLICE_FMT, SLICE_ARG(buf_as_slice(&problems)));
}

static struct error *run(struct op *op, struct ldap_client *client, struct request *request)
{
	TRY(op_wait(op));
	struct error *err = send_to_any(op, client, request);
	metric_add(&requests, 1);
	metric_add(&failures, err != NULL);
	health_record(&ldap_fails, op, err);
	return err ? op_wrap(op, err, "the LDAP directory is unavailable") : NULL;
}

struct error *ldap_client_search(struct op *op, struct ldap_client *client,
	const struct ldap_query *query, struct slice *ret_result)
{
	struct request request = {.purpose = FOR_SEARCHES, .query = query};
	TRY(run(op, client, &request));
	*ret_result = request.result;
	return NULL;
}

struct error *ldap_client_check_password(struct op *op, struct ldap_client *client, struct slice dn,
	struct slice password, bool *ret_is_valid)
{
	struct request request = {.purpose = FOR_PASSWORDS, .dn = dn, .password = password};
	TRY(run(op, client, &request));
	*ret_is_valid = request.is_valid;
	return NULL;
}

struct error *ldap_probe(struct op *op, const struct ldap_client_config *config)
{
	struct slice rest = slice_from_cstr(config->urls), url;
	struct error *err = NULL;
	if (health_signal_finding(&ldap_fails, &op->arena))
		return NULL;

	while (slice_split(&rest, ' ', &url)) {
		struct ldap_link *link;
		if (config->bind_dn)
			TRY(recall_refusal(op, config->password_file));
		err = open_link(op, config, arena_cstr(&op->arena, url), FOR_SEARCHES, &link);
		if (!err) {
			ldap_link_close(link);
			return NULL;
		}
		err = op_wrap(op, err, SLICE_FMT, SLICE_ARG(url));
	}
	return err;
}
