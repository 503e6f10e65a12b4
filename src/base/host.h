#pragma once

/* Tries each address of a host, for libraries that give up when the first one is silent. Any
 * thread. */

#include "base/op.h"

/* Connects to a numeric address, or to the name itself if `address` is NULL. `left` counts this
 * address and the untried ones. */
typedef struct error *(*host_attempt)(
	struct op *op, void *context, const char *address, size_t left);

/* Begins with the address that worked last. A name without several addresses, such as a path, gets
 * one attempt with NULL. The error has the reason of each address. */
MUST_CHECK struct error *host_try_each(
	struct op *op, const char *name, host_attempt attempt, void *context);
