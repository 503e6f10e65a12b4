#pragma once

/* Logins at relays, with a password or an OAuth access token. Any thread. */

#include <stdatomic.h>

#include "mta/transport/routes.h"

#define RELAY_LOGIN_LINES 3

struct relay_logins;

/* Setting *is_cancelled aborts requests for tokens. */
struct relay_logins *relay_logins_new(const atomic_bool *is_cancelled);
void relay_logins_free(struct relay_logins *logins);

/* Returns the AUTH command and the responses to its challenges; unused lines are NULL. The password
 * file is read each time, so a new password needs no restart. */
MUST_CHECK struct error *relay_login_begin(struct op *op, struct relay_logins *logins,
	const struct route *route, const struct smtp_offer *offer,
	const char *ret_lines[static RELAY_LOGIN_LINES]);

/* Drops the route's token, so that the next login gets a new one. */
void relay_login_failed(struct relay_logins *logins, const struct route *route);
