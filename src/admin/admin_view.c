/* Compares the tenant and the time of a stored record with the caller's tenant and domains. */

#include "admin/admin_view.h"

#include "users/directory/tenants/tenants.h"
#include "jobs/lifecycle/removed.h"

struct error *admin_view_open(
	struct admin_request *request, struct slice domain, struct admin_view *ret_view)
{
	struct op *op = &request->op;
	struct accounts *accounts = request->context->accounts;
	struct admin_view view = {
		request->caller.domains, request->caller.tenant, .request = request};
	struct tenant row = {.id = OPERATOR_TENANT_ID};
	if (domain.len)
		TRY(domain_normalise(op, domain, &view.domains));
	if (!view.name.len)
		TRY(tenant_of(op, accounts, view.domains, &view.name));
	if (view.name.len)
		TRY(tenant_read(op, accounts, view.name, &row));
	view.tenant = row.id;
	*ret_view = view;
	return NULL;
}

/* Returns false if the domain cannot be read; its records then stay hidden. */
static bool read_domain(struct admin_view *view, struct slice name)
{
	if (view->last.name.len && slice_equal_nocase(view->last.name, name))
		return true;

	AUTO_OP(op, "admin view");
	struct domain_info info;
	struct error *err = domain_get(&op, view->request->context->accounts, name, &info);
	if (error_is_temporary(err))
		view->request->warning = "some older entries cannot be shown now";
	if (err)
		return false;

	/* The name must point into the view's set of domains, because the caller may release its
	 * arena between records. */
	view->last = (struct domain_info){
		.created_us = info.created_us, .is_elsewhere = info.is_elsewhere};
	for (struct slice rest = view->domains, one; domain_set_next(&rest, &one);)
		if (slice_equal_nocase(one, name))
			view->last.name = one;
	return true;
}

bool admin_view_has(struct admin_view *view, struct uuid recorded, struct slice address,
	uint64_t written_us, bool has_account)
{
	if (!view->domains.len)
		return true;
	if (!domain_set_has(view->domains, address))
		return false;
	if (!uuid_is_nil(recorded))
		return uuid_equal(recorded, view->tenant);

	if (view->name.len && written_us < uuid_made_at_us(view->tenant))
		return false;
	/* The times are compared in milliseconds, because some records are no more precise. */
	return read_domain(view, domain_of_name(address)) &&
	       written_us / 1000 >= view->last.created_us / 1000 &&
	       (has_account || !view->last.is_elsewhere);
}

struct error *admin_view_has_removed(
	struct admin_request *request, struct account_id account, bool *ret_has)
{
	struct removed_user row;
	struct admin_view view = {0};
	TRY(removed_user_find(&request->op, request->context->store, request->context->accounts,
		account, ret_has, &row));
	if (!*ret_has)
		return NULL;

	/* A token for one domain also requires that the domain has existed since the removal. */
	TRY(admin_view_open(request, SLICE_NONE, &view));
	*ret_has = uuid_equal(row.tenant, view.tenant) &&
		   (request->caller.tenant.len || admin_view_has(&view, (struct uuid){0},
							  row.domain, row.removed_us, true));
	return NULL;
}
