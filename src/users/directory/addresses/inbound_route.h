#pragma once

/* Finds the inbound route of a domain whose unknown addresses belong to an inner server. The routes
 * file names these domains. */

#include "users/directory/account.h"

/* Returns the name of the inbound route for the address's domain, or an empty slice. */
typedef struct slice (*inbound_route_finder)(struct op *op, void *context, struct slice address);

/* `find` is NULL if there is no inbound route. */
void inbound_route_set_finder(struct accounts *accounts, inbound_route_finder find, void *context);

/* The call never blocks. Any thread. */
struct slice inbound_route_of(struct op *op, struct accounts *accounts, struct slice address);
