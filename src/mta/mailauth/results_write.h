#pragma once

/* Writes the Authentication-Results field (RFC 8601). */

#include "base/arena.h"
#include "mta/mailauth/result.h"

/* The whole field, with its CRLF. It is printable ASCII, with one result per line. */
struct slice results_write(struct arena *arena, struct slice server_name,
	struct slice client_address, const struct auth_results *results);
