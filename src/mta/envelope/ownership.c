#include "mta/envelope/ownership.h"

#include "users/directory/tenants/tenants.h"

/* A copy of a mail records this id in place of the operator's if the address has already changed
 * hands. With the operator's id, ownership_decide() would compare the new owner's account with the
 * copy's later time, and conclude that the address has not changed hands. */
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

struct error *ownership_of_local_to_record(
	struct op *op, struct accounts *accounts, struct slice address, struct uuid *ret_id)
{
	struct tenant_ref tenant;
	TRY(tenant_ref_of(op, accounts, address, &tenant));
	*ret_id = uuid_is_nil(tenant.id) ? FORMER_TENANT_ID : tenant.id;
	return NULL;
}
