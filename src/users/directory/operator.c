/* Resolves the operator's address, which defaults to the postmaster of the oldest domain. */

#include "users/directory/operator.h"

#include "base/health.h"
#include "users/directory/account_private.h"

#define DOMAINS_PAGE 100

HEALTH_SIGNAL(unreachable, HEALTH_SERVICE, 1,
	"mail for root, postmaster or the operator is refused, because its address leads to "
	"nobody; "
	"set server.operator to a user or an alias of this server");

/* The oldest domain is the operator's own. There is no fallback to another domain, because that
 * domain may be a customer's. */
static struct error *find_first_postmaster(
	struct op *op, struct accounts *accounts, struct slice *ret_address)
{
	struct list_part part = {.limit = DOMAINS_PAGE};
	struct domain_info oldest = {.created_us = UINT64_MAX};
	do {
		struct domain_info *domains;
		size_t count;
		part.after = part.last;
		TRY(domain_list(op, accounts, &part, &domains, &count));
		for (size_t i = 0; i < count; i++)
			if (domains[i].created_us < oldest.created_us)
				oldest = domains[i];
	} while (part.has_more);
	if (!oldest.name.len)
		return op_fail(op, ERR_NOT_FOUND, "the server has no domain");
	*ret_address = slice_printf(&op->arena, "postmaster@" SLICE_FMT, SLICE_ARG(oldest.name));
	return NULL;
}

struct error *operator_resolve(struct op *op, struct accounts *accounts, struct slice *ret_address,
	struct delivery_target **ret_targets, size_t *ret_count)
{
	struct slice address = slice_from_cstr(account_config.operator_address);
	if (!address.len)
		TRY(find_first_postmaster(op, accounts, &address));
	struct error *err = account_resolve(op, accounts, address, ret_targets, ret_count);
	if (err && (err->kind == ERR_NOT_FOUND || err->kind == ERR_DENIED ||
			   err->kind == ERR_INVALID)) {
		struct slice *users;
		size_t count;
		TRY(engine_partitions(
			accounts->engine, op, &user_table, SLICE_NONE, 1, &users, &count));
		/* A new installation raises no finding before it has its first user. */
		if (count || account_config.operator_address)
			health_raise(&unreachable, arena_cstr(&op->arena, address));
		return op_fail(op, ERR_NOT_FOUND, "the operator's address leads to nobody");
	}
	TRY(err);
	health_clear(&unreachable);
	*ret_address = address;
	return NULL;
}
