#include "jobs/lifecycle/removed.h"

#include "base/clock.h"
#include "mail/store/store.h"
#include "storage/engine/rows.h"
#include "users/directory/tenants/tenants.h"

struct error *removed_user_record(struct op *op, const struct lifecycle *life)
{
	const struct slice name = domain_of_name(life->user.address);
	struct tenant tenant = {.id = OPERATOR_TENANT_ID};
	struct domain_info domain;

	/* The cache of tenants is bypassed, because it may still name the former owner. */
	struct error *err = domain_get(op, life->accounts, name, &domain);
	if (!err && domain.tenant.len)
		err = tenant_read(op, life->accounts, domain.tenant, &tenant);
	if (err)
		return err->kind == ERR_NOT_FOUND
			       ? removed_user_forget(op, life->store, life->user.account)
			       : err;

	const struct removed_user row = {tenant.id, name, clock_realtime_us()};
	return rows_put(mail_store_engine(life->store), op, &removed_user_table,
		ID_SLICE(life->user.account), SLICE_NONE, &removed_user_row, &row, row.removed_us);
}

struct error *removed_user_find(struct op *op, struct mail_store *store, struct accounts *accounts,
	struct account_id account, bool *ret_found, struct removed_user *ret_row)
{
	TRY(rows_get(mail_store_engine(store), op, &removed_user_table, ID_SLICE(account),
		SLICE_NONE, &removed_user_row, ret_found, ret_row));
	if (!*ret_found)
		return NULL;

	/* The record is the removal's first write, so the user may still exist after an interrupted
	 * removal. */
	struct slice address;
	struct user_info user = {0};
	struct error *err = account_address(op, accounts, account, &address);
	if (!err)
		err = user_get(op, accounts, address, &user);
	if (err)
		return err->kind == ERR_NOT_FOUND ? NULL : err;
	*ret_found = user.is_leaving || !ID_EQUAL(user.account, account);
	return NULL;
}

struct error *removed_user_forget(
	struct op *op, struct mail_store *store, struct account_id account)
{
	return rows_clear(mail_store_engine(store), op, &removed_user_table, ID_SLICE(account));
}
