#include "mta/envelope/ownership.h"

#include "users/directory/tenants/tenants.h"

/* No tenant has this id, so an address that is recorded with it counts as having changed hands. A
 * copy of a mail records it in place of the operator's id if that has already happened. With the
 * operator's id, ownership_decide() would compare the new owner's account with the copy's later
 * time, and conclude that the address has not changed hands. */
#define FORMER_TENANT_ID ((struct uuid){.bytes = {[15] = 2}})

struct error *ownership_decide(struct op *op, struct accounts *accounts, struct uuid recorded,
	uint64_t recorded_us, struct slice address, struct address_owner *ret_owner)
{
	struct tenant_ref present = {0};
	if (!uuid_is_nil(recorded))
		TRY(tenant_ref_of(op, accounts, address, &present));
	bool is_same = uuid_is_nil(present.id) || uuid_equal(present.id, recorded);

	const bool was_operators = uuid_equal(recorded, OPERATOR_TENANT_ID);
	if (!is_same && was_operators)
		TRY(user_has_had_address(op, accounts, address, recorded_us, &is_same));
	*ret_owner = (struct address_owner){
		!is_same && was_operators ? FORMER_TENANT_ID : recorded, !is_same};
	return NULL;
}

struct error *ownership_to_record(struct op *op, struct accounts *accounts,
	struct address_owner owner, struct slice address, struct uuid *ret_id)
{
	struct tenant_ref tenant = {.id = owner.tenant};
	if (uuid_is_nil(owner.tenant))
		TRY(tenant_ref_of(op, accounts, address, &tenant));
	*ret_id = tenant.id;
	return NULL;
}

struct error *ownership_to_record_for_alias(
	struct op *op, struct accounts *accounts, struct slice address, struct uuid *ret_id)
{
	struct tenant_ref tenant;
	TRY(tenant_ref_of(op, accounts, address, &tenant));
	*ret_id = uuid_is_nil(tenant.id) ? FORMER_TENANT_ID : tenant.id;
	return NULL;
}

static struct error *require_older(struct op *op, uint64_t owner_since_us, uint64_t arrived_us)
{
	return owner_since_us <= arrived_us
		       ? NULL
		       : op_fail(op, ERR_EXISTS,
				 "it leads to a domain that was added, or has passed to another "
				 "tenant, since the mail arrived");
}

struct error *ownership_require_same_domain(struct op *op, struct accounts *accounts,
	struct slice from, struct slice address, uint64_t arrived_us)
{
	uint64_t since_us = 0;
	bool is_foreign;
	TRY(tenants_differ(op, accounts, from, address, &is_foreign));
	if (is_foreign)
		TRY(domain_owner_since(op, accounts, address, &since_us));
	return require_older(op, since_us, arrived_us);
}

struct error *ownership_require_same_targets(struct op *op, struct accounts *accounts,
	const struct delivery_target *targets, size_t count, uint64_t arrived_us)
{
	for (const struct delivery_target *target = targets; target < targets + count; target++) {
		bool is_same = true;
		if (target->kind == TARGET_ACCOUNT && target->exit.len)
			TRY(user_has_had_address(
				op, accounts, target->address, arrived_us, &is_same));
		if (!is_same)
			return op_fail(op, ERR_EXISTS,
				"it leads to " SLICE_FMT
				" in another tenant, who did not have that "
				"address when the mail arrived",
				SLICE_ARG(target->address));
		TRY(require_older(op, target->owners_since_us, arrived_us));
	}
	return NULL;
}
