#pragma once

/* Finds the client of a gateway in the Received fields that the gateway wrote. It does no I/O. */

#include "base/arena.h"
#include "base/slice.h"

#define GATEWAY_UNKNOWN_CLIENT "0.0.0.0"

struct gateway_client {
	struct slice address; /* GATEWAY_UNKNOWN_CLIENT if the fields do not name one */
	struct slice helo;    /* at most 255 printable ASCII characters; may be empty */
};

/* Reads the fields from the top, to the first address that is neither in the networks `gateways`
 * nor localhost. The search stops at a field that cannot be parsed, because a stranger may have
 * written the fields below it. */
struct gateway_client gateway_find_client(
	struct arena *arena, struct slice gateways, struct slice content);
