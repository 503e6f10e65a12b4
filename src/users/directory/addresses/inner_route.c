#include "users/directory/addresses/inner_route.h"

#include "users/directory/account_private.h"

void inner_route_set_finder(struct accounts *accounts, inner_route_finder find, void *context)
{
	accounts->inner_route_context = context;
	accounts->find_inner_route = find;
}

struct slice inner_route_of(struct op *op, struct accounts *accounts, struct slice address)
{
	const inner_route_finder find = accounts->find_inner_route;
	return find ? find(op, accounts->inner_route_context, address) : SLICE_NONE;
}
