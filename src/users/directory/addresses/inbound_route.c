/* Passes lookups of inbound routes to the callback that inbound_route_set_finder() has set. */

#include "users/directory/addresses/inbound_route.h"

#include "users/directory/account_private.h"

void inbound_route_set_finder(struct accounts *accounts, inbound_route_finder find, void *context)
{
	accounts->inbound_route_context = context;
	accounts->find_inbound_route = find;
}

struct slice inbound_route_of(struct op *op, struct accounts *accounts, struct slice address)
{
	const inbound_route_finder find = accounts->find_inbound_route;
	return find ? find(op, accounts->inbound_route_context, address) : SLICE_NONE;
}
