#pragma once

/* Obtains OAuth access tokens, by client credentials (RFC 6749 4.4) or by a signed assertion (RFC
 * 7523). Any thread. */

#include "wire/http/http.h"

/* Fields that are NULL are not sent. */
struct oauth_grant {
	const char *url;
	const char *client_id, *client_secret, *scope;
	const char *assertion;
	const atomic_bool *is_cancelled;
};

struct oauth_token {
	struct slice text; /* in the operation's arena */
	uint64_t lifetime_s;
};

/* ERR_DENIED: the service refuses the grant. ERR_UNAVAILABLE: a later request may succeed. */
MUST_CHECK struct error *oauth_request_token(struct op *op, struct http_client *client,
	const struct oauth_grant *grant, struct oauth_token *ret_token);
