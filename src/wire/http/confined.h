#pragma once

/* One HTTPS request to a stranger's server. The caller chooses the addresses, this process
 * connects, and libcurl runs in a confined child. Redirects are not followed. Any thread. */

#include <netinet/in.h>
#include <stdatomic.h>

#include "base/confined/child.h"
#include "wire/tls/authorities.h"

#define HTTPS_ADDRESSES_MAX 8
#define HTTPS_BODY_MAX KIB(64)

union https_address {
	struct sockaddr any;
	struct sockaddr_in v4;
	struct sockaddr_in6 v6;
};

struct https_request {
	union https_address addresses[HTTPS_ADDRESSES_MAX]; /* tried in this order */
	size_t address_count;
	const char *ca_file; /* NULL: the system's authorities */

	const char *url;
	const char *const *headers; /* "name: value" */
	size_t header_count;
	struct slice body; /* with one it is a POST, and else a GET */

	uint64_t connect_ms, timeout_ms; /* for all addresses, and for the whole request */
	const atomic_bool *is_cancelled;
};

struct https_response {
	int status;
	uint64_t retry_after_s; /* 0: absent */
	const char *content_type;
	struct slice body;
	bool is_cut;    /* the body was longer than HTTPS_BODY_MAX */
	bool is_unsent; /* private: the child has failed before its first write to the peer */
};

/* ERR_UNAVAILABLE, ERR_TIMEOUT or ERR_CANCELLED: there is no response. ERR_INTERNAL: the child has
 * failed, which says nothing about the peer. */
MUST_CHECK struct error *https_send(
	struct op *op, const struct https_request *request, struct https_response *ret_response);

/* ---- Between the two sides ---- */

extern struct child_kind https_child;

/* False if it is malformed. With the status 0, *ret_problem says why there is no response. */
bool https_reply_decode(struct arena *arena, struct slice message,
	struct https_response *ret_response, const char **ret_problem);
