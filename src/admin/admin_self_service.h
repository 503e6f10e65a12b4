#pragma once

/* Serves the self-service listener. Its callers are users with their password, who may call a fixed
 * list of routes for their own account. This listener accepts no token, and the admin listeners
 * accept no user who is not an administrator. */

#include "admin/admin_private.h"

/* Sets request->caller, or fails. A route outside the list gives ERR_NOT_FOUND, and another user's
 * account gives ERR_DENIED. A wrong password also sets request->hold_ms. The call may compute a
 * password hash. */
MUST_CHECK struct error *self_service_admit(struct admin_request *request);

/* ERR_DENIED if the body of a user's request has a field that only administrators may use. */
MUST_CHECK struct error *self_service_check_body(struct admin_request *request);

/* Checks whether the logged-in user can make use of this route. */
MUST_CHECK struct error *self_service_offers(
	struct admin_request *request, const struct admin_route *route, bool *ret_is_offered);

/* Returns whether the route is served only on the self-service listener. */
bool self_service_is_exclusive(const struct admin_route *route);

/* Runs the handler of a request from any listener. After a user makes a change that an intruder
 * would also make, such as a new password, the user is notified by mail. */
MUST_CHECK struct error *self_service_run(struct admin_request *request);
