#pragma once

/* Conditional requests (RFC 9110 13), for every path that has both a GET and a PUT. */

#include "admin/admin_private.h"

/* Runs the route's handler if the request's If-Match and If-None-Match hold, and fails with the
 * status 412 otherwise. The response to a GET gets its entity tag. */
MUST_CHECK struct error *admin_run_conditionally(struct admin_request *request);
