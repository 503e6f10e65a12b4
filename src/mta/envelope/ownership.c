#include "mta/envelope/ownership.h"

#include "users/directory/tenants/tenants.h"

#define HAS_NEW_OWNER "was added, or has passed to another tenant, since the mail arrived"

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

struct error *ownership_began_after(struct op *op, struct accounts *accounts, struct slice exempt,
	struct slice address, uint64_t arrived_us, bool *ret_is)
{
	uint64_t acquired_us = 0;
	bool is_foreign;
	TRY(tenants_differ(op, accounts, exempt, address, &is_foreign));
	if (is_foreign)
		TRY(domain_acquired_at(op, accounts, address, &acquired_us));
	*ret_is = acquired_us > arrived_us;
	return NULL;
}

static struct error *require_earlier_ownership(struct op *op, struct accounts *accounts,
	struct slice exempt, struct slice address, uint64_t arrived_us)
{
	bool is_newer;
	TRY(ownership_began_after(op, accounts, exempt, address, arrived_us, &is_newer));
	if (!is_newer)
		return NULL;
	return op_fail(
		op, ERR_EXISTS, "the domain of " SLICE_FMT " " HAS_NEW_OWNER, SLICE_ARG(address));
}

struct error *ownership_refuse_new_owners(struct op *op, struct accounts *accounts,
	struct slice exempt, struct slice address, const struct delivery_target *targets,
	size_t count, uint64_t arrived_us)
{
	TRY(require_earlier_ownership(op, accounts, exempt, address, arrived_us));
	for (size_t i = 0; i < count; i++) {
		const struct delivery_target *target = &targets[i];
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
		if (target->last_acquired_us > arrived_us)
			return op_fail(op, ERR_EXISTS,
				SLICE_FMT " leads into a domain that " HAS_NEW_OWNER,
				SLICE_ARG(address));
		/* A target on another server is checked too, because its domain may belong to a
		 * tenant whose mail is hosted elsewhere. */
		if (target->kind == TARGET_OUTSIDE)
			TRY(require_earlier_ownership(op, accounts,
				target->via.len ? target->via : address, target->address,
				arrived_us));
	}
	return NULL;
}
