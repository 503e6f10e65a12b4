#include "jobs/backup/restore_tenant.h"

#include "jobs/backup/saved_account.h"
#include "users/directory/tenants/tenants.h"

/* Nothing is cached here, because the domain may just have changed hands on another node. */
static struct error *find_present(
	struct op *op, struct accounts *accounts, struct slice address, struct uuid *ret_tenant)
{
	struct domain_info domain;
	struct tenant tenant = {.id = OPERATOR_TENANT_ID};
	TRY(domain_get(op, accounts, domain_of_name(address), &domain));
	if (domain.tenant.len)
		TRY(tenant_read(op, accounts, domain.tenant, &tenant));
	*ret_tenant = tenant.id;
	return NULL;
}

struct error *restore_check_tenant(struct op *op, const struct target_lookup *t,
	const struct backup_entry *entry, struct slice address)
{
	struct slice *tenants;
	size_t count;
	if (t->request->allows_other_tenant)
		return NULL;

	struct uuid present, saved = {0};
	struct error *err = saved_tenant_read(op, t->store, t->manifest, entry, &saved);
	if (err && !backup_error_is_damage(err))
		return err;

	/* On a server without tenants, mail is the operator's unless the backup says otherwise. */
	TRY(tenant_list(op, t->accounts, &(struct list_part){.limit = 1}, &tenants, &count));
	if (!count && (uuid_is_nil(saved) || uuid_equal(saved, OPERATOR_TENANT_ID)))
		return NULL;

	TRY(find_present(op, t->accounts, address, &present));
	if (uuid_equal(present, saved))
		return NULL;
	return op_fail(op, ERR_INVALID,
		"in the backup, the mail %s to another tenant than " SLICE_FMT
		" does now; to restore it there nevertheless, add --other-tenant",
		uuid_is_nil(saved) ? "may belong" : "belongs", SLICE_ARG(address));
}
