#pragma once

/* Posts to a push service. A user chooses the service, so it gets no more trust than a stranger's
 * server. */

#include "wire/http/confined.h"

/* Finds the addresses of the request's URL, and sends the request. ERR_DENIED: none of the
 * addresses is allowed. */
MUST_CHECK struct error *push_service_post(
	struct op *op, struct https_request request, struct https_response *ret_response);
