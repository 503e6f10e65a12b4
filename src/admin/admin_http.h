#pragma once

/* What the listeners (admin.c) share with the handling of their requests (admin_http.c). */

#include <stdatomic.h>

#include "admin/admin_private.h"
#include "base/fair_share.h"
#include "base/sync.h"

#define ADMIN_CONNECTIONS_MAX 256

/* The local socket, the admin API over HTTP, or the self-service page. */
struct admin_endpoint {
	struct admin *admin;
	bool is_local, is_self_service;
	struct http_server server;
};

/* Pools of threads that the tenants share. Each kind of request has its own pool, so that it cannot
 * starve the other kinds. */
enum admin_pool_kind { POOL_ADMIN, POOL_SELF_SERVICE, POOL_PROBES, POOL_DNS, ADMIN_POOL_COUNT };

struct admin_pool {
	struct http_work *work; /* NULL: the pool is not needed */
	unsigned threads;
	struct fair_share running; /* under the lock of struct admin */
};

struct admin {
	const struct admin_context *context;
	struct admin_context early_context; /* replaces `context` until is_started */
	atomic_bool is_started;
	char token[256]; /* under lock, as is token_len */
	size_t token_len;
	char *socket_path;
	int listener; /* the local socket, until libmicrohttpd owns it */
	struct admin_tokens *tokens;
	struct admin_pool pools[ADMIN_POOL_COUNT];
	struct mutex lock;
	/* Counts the running and waiting requests, each of which has a connection. Under lock. */
	struct fair_share open_requests;
	struct admin_history *history;
	struct admin_endpoint local;
	struct admin_endpoint http;
	struct admin_endpoint self_service;
};

/* The callbacks of struct http_server_options. `context` is the endpoint. */
enum MHD_Result admin_http_take(void *context, struct MHD_Connection *connection, const char *url,
	const char *method, const char *version, const char *upload, size_t *upload_len,
	void **state);
void admin_http_end(void *context, struct MHD_Connection *connection, void **state,
	enum MHD_RequestTerminationCode code);

/* The callback of http_work_new. `context` is the struct admin. */
void admin_http_work(void *context, struct http_job *job);
