#pragma once

/* Posts to a push service. A user names it, so it gets no more trust than a stranger's server. */

#include "wire/http/confined.h"

/* Finds the addresses of the request's URL, and sends it. ERR_DENIED: none of them is allowed. */
MUST_CHECK struct error *push_service_post(
	struct op *op, struct https_request request, struct https_response *ret_response);
