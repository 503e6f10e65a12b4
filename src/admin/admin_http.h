#pragma once

/* What the listeners (admin.c) share with the handling of their requests (admin_http.c). */

#include <stdatomic.h>

#include "admin/admin_private.h"
#include "base/hash_map.h"
#include "base/sync.h"

/* The local socket, the admin API over HTTP, or the self-service page. */
struct admin_endpoint {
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
	int listener; /* the local socket, until libmicrohttpd owns it */
	struct admin_tokens *tokens;
	struct http_work *work;
	struct http_work
		*self_service_work;   /* separate, so that logins cannot starve administrators */
	struct http_work *probe_work; /* for /ready and /metrics */
	struct mutex lock;
	struct hash_map running; /* under lock: a restricted caller -> its requests, as a pointer */
	size_t running_max;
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
