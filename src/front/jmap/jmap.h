#pragma once

/* Runs JMAP requests (RFC 8620 section 3) for a logged-in user. This module is independent of the
 * transport. */

#include <jansson.h>

#include "users/access/access.h"

/* The services that the methods work on. The struct outlives all requests. */
struct jmap_service {
	struct mail_store *store;
	struct accounts *accounts;
	struct catalogs *catalogs;
	struct search *search; /* NULL: there is no index */
	const struct delivery_service *delivery;
	struct rules *rules; /* may be NULL */
	struct jmap_pusher *pusher;
};

struct jmap_user {
	struct principal who;
	struct slice address;
	struct slice base_url; /* the server as this client reaches it, without a final slash */
	struct slice peer;     /* the client's IP address */
	bool is_tls;
	uint64_t tenant;                 /* the tenant's key in base/fair_share.h */
	struct uuid credential;          /* the password or token of the login: auth/backend.h */
	struct slice credential_name;    /* the name of an app password or token */
	const struct auth_backend *auth; /* NULL: the user cannot act as a delegate */
	const char *push_key;            /* the public VAPID key; only jmap_session() needs it */
};

/* The limits that the session advertises. */
struct jmap_limits {
	uint64_t request_bytes;
	uint64_t upload_bytes;
	uint64_t concurrent_requests;
	uint64_t concurrent_uploads;
	uint64_t calls;
	uint64_t objects_in_get;
	uint64_t objects_in_set;
	uint64_t query_results; /* not advertised */
};
extern struct jmap_limits jmap_limits;

/* An HTTP status and its body, which the caller must release. Unless the status is 200, the body is
 * a problem details object (RFC 7807). */
struct jmap_reply {
	unsigned status;
	json_t *body;
};

/* `type` is the last part of "urn:ietf:params:jmap:error:". `limit` names a limit, or is NULL. */
struct jmap_reply jmap_problem(const char *type, const char *limit, const char *detail);

/* Parses I-JSON within the limits of size and depth. A status of 200 comes with the value. */
struct jmap_reply jmap_parse(struct slice text);

/* Does the parsed Request object send mail? Filters may delay such a request, so it must run in
 * LANE_DELIVER, where it cannot hold up reading. */
bool jmap_sends_mail(const json_t *request);

/* Runs the calls of a parsed Request object. */
struct jmap_reply jmap_run(struct op *op, const struct jmap_service *service,
	const struct jmap_user *user, json_t *request);

/* The Session object (section 2), which the caller must release. */
MUST_CHECK struct error *jmap_session(struct op *op, const struct jmap_service *service,
	const struct jmap_user *user, json_t **ret_session);

/* The user's own account first, then those in which the user may list a folder. */
MUST_CHECK struct error *jmap_accounts(struct op *op, const struct jmap_user *user,
	struct account_id **ret_accounts, size_t *ret_count);

/* Adds the current state of each data type of the account to `states`, by type name. ERR_NOT_FOUND:
 * the user has no such account. */
MUST_CHECK struct error *jmap_states(struct op *op, const struct jmap_service *service,
	const struct jmap_user *user, struct account_id account, json_t *states);
