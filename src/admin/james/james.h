#pragma once

/* Apache James's WebAdmin API on the admin listener. Each request becomes internal /v1 requests of
 * the same caller, so /v1 alone checks permissions and writes the audit log. */

#include "admin/admin_private.h"

/* Returns whether the path belongs to James's API, which is never served on the self-service
 * listener. */
bool james_has_path(const struct admin_request *request);

/* Leaves the response in the request and returns 0, or returns the monotonic time at which to call
 * again. The next call needs nothing that this call allocated in the request's arena. */
uint64_t james_answer(struct admin_request *request);

/* If the response to one of James's paths is an RFC 9457 problem, gives it James's form. */
void james_translate_problem(struct admin_request *request);
