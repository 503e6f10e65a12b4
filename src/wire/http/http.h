#pragma once

/* A blocking HTTP client on libcurl, with persistent connections. Each call makes one attempt and
 * buffers the whole response. Any number of threads may call at once. Redirects are not followed,
 * and proxy environment variables are ignored. */

#include <stdatomic.h>

#include "base/buf.h"
#include "base/op.h"

struct http_client;

struct http_config {
	const char *ca_file; /* NULL: the system's certificates */
	const char *user;    /* NULL: no authentication; else Basic */
	const char *password;
	const char *password_file; /* its last secret replaces `password`: base/secret_file.h */
	uint64_t connect_ms;       /* connect timeout */
	uint64_t timeout_ms; /* for the whole request, less if the operation has less time left */
};

/* Copies the configuration. */
struct http_client *http_client_new(const struct http_config *config);
void http_client_free(struct http_client *client);

struct http_request {
	const char *method;
	const char *url;
	const char *const *headers; /* "name: value" */
	size_t header_count;
	struct slice body; /* ptr NULL: no body */
	uint64_t answer_max;
	bool takes_beginning; /* truncate a response above answer_max instead of failing */
	uint64_t timeout_ms;  /* 0: the client's timeout */
	/* Use a new connection, because libcurl resends a request if a reused connection fails. */
	bool is_once;
	bool is_probe;        /* shares no connection or TLS session with other requests */
	const char *password; /* NULL: the client's */
	const atomic_bool *is_cancelled; /* polled about once a second; may be NULL */

	/* The response. */
	int status; /* 0: no complete response */
	struct slice answer;
	uint64_t retry_after_s; /* Retry-After (RFC 9110 10.2.3); 0: absent */
	bool is_too_large;
	bool is_unreached;   /* the request never reached a server */
	bool is_late;        /* timed out */
	const char *problem; /* why there was no response */
};

/* Sends the request, and fills in its response fields from the operation's arena. */
void http_send(struct op *op, struct http_client *client, struct http_request *request);

/* Returns true for "http[s]://host[:port]" with an optional trailing slash, and nothing else. */
bool http_is_origin(struct slice url);

/* An http or https URL in printable ASCII, without a user. */
bool http_is_url(struct slice url);
