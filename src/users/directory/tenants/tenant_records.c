/* Stores tenants. A domain's own row decides which tenant has the domain. The tenant's record lists
 * the domain from before that row names the tenant until after it no longer does, so a crash can
 * only leave a surplus name. */

#include "base/clock.h"
#include "storage/schema/feature_level.h"
#include "users/directory/account_private.h"
#include "users/directory/tenants/tenants.h"

#define TENANT_NAME_MAX 64
#define DOMAINS_MAX 1000
#define ADMINISTRATORS_MAX 100

struct edit {
	struct slice tenant, domain;
	bool adds;            /* true: add the domain; false: take it out */
	uint64_t released_by; /* short_id_of() the tenant that releases the domain, or 0 */
	bool creates, removes;
	struct tenant_terms terms;
	struct account_id administrator; /* nil: no administrator changes */
	bool appoints;                   /* false: the administrator is dismissed */
	struct accounts *accounts;
};

static struct error *no_tenant(struct op *op, struct slice tenant)
{
	return op_fail(op, ERR_NOT_FOUND, "no tenant " SLICE_FMT, SLICE_ARG(tenant));
}

struct error *tenant_read(
	struct op *op, struct accounts *accounts, struct slice tenant, struct tenant *ret_row)
{
	struct slice encoded;
	bool found;
	TRY(record_read(op, accounts, &tenant_table, tenant, ret_row, &encoded, &found));
	return found && ret_row->state == RECORD_LIVE ? NULL : no_tenant(op, tenant);
}

struct error *tenant_get(
	struct op *op, struct accounts *accounts, struct slice tenant, struct tenant *ret_row)
{
	struct buf own = buf_in(&op->arena);
	TRY(tenant_read(op, accounts, tenant, ret_row));
	for (struct slice name; domain_set_next(&ret_row->domains, &name);) {
		struct domain domain;
		struct error *err = domain_must_exist(op, accounts, name, &domain);
		if (err && err->kind != ERR_NOT_FOUND)
			return err;
		if (!err && slice_equal(domain.tenant, tenant))
			buf_printf(&own, "%s" SLICE_FMT, own.len ? " " : "", SLICE_ARG(name));
	}
	ret_row->domains = own.len ? buf_as_slice(&own) : SLICE(" ");
	return NULL;
}

struct error *tenant_list(struct op *op, struct accounts *accounts, struct list_part *part,
	struct slice **ret_tenants, size_t *ret_count)
{
	return directory_names(op, accounts, DIRECTORY_TENANT, part, ret_tenants, ret_count);
}

static struct error *edit_domains(struct op *op, struct tenant *tenant, const struct edit *edit)
{
	struct buf list = buf_in(&op->arena);
	size_t count = 0;
	for (struct slice name; domain_set_next(&tenant->domains, &name);)
		if (!slice_equal(name, edit->domain)) {
			buf_printf(&list, " " SLICE_FMT, SLICE_ARG(name));
			count++;
		}
	if (edit->adds && count >= DOMAINS_MAX)
		return op_fail(op, ERR_LIMIT, "a tenant can have %d domains", DOMAINS_MAX);
	if (edit->adds)
		buf_printf(&list, " " SLICE_FMT, SLICE_ARG(edit->domain));
	tenant->domains = buf_as_slice(&list);
	return NULL;
}

/* ---- Administrators ---- */

static bool next_administrator(struct slice *list, struct account_id *ret_account)
{
	const bool has_one =
		uuid_from_slice(slice_range(*list, 0, sizeof(struct uuid)), &ret_account->uuid);
	*list = slice_from(*list, sizeof(struct uuid));
	return has_one;
}

bool tenant_has_administrator(const struct tenant *row, struct account_id account)
{
	struct account_id one;
	for (struct slice rest = row->administrators; next_administrator(&rest, &one);)
		if (ID_EQUAL(one, account))
			return true;
	return false;
}

/* Finds an administrator's address. The result is empty if the user has been removed, or is in none
 * of these domains. */
static struct error *find_administrator(struct op *op, struct accounts *accounts,
	struct slice domains, struct account_id account, struct slice *ret_address)
{
	struct error *err = account_address(op, accounts, account, ret_address);
	if (err || !domain_set_has(domains, *ret_address))
		*ret_address = SLICE_NONE;
	return err && err->kind != ERR_NOT_FOUND ? err : NULL;
}

struct error *tenant_administrators(struct op *op, struct accounts *accounts,
	const struct tenant *row, struct slice **ret_addresses, size_t *ret_count)
{
	struct slice *addresses = NULL, address;
	struct account_id one;
	size_t count = 0;
	for (struct slice rest = row->administrators; next_administrator(&rest, &one);) {
		TRY(find_administrator(op, accounts, row->domains, one, &address));
		if (address.len)
			*ARENA_PUSH(&op->arena, addresses, count) = address;
	}
	*ret_addresses = addresses;
	*ret_count = count;
	return NULL;
}

/* Appoints or dismisses an administrator, and drops the administrators who have left the tenant. */
static struct error *edit_administrators(
	struct op *op, struct tenant *tenant, const struct edit *edit)
{
	struct buf list = buf_in(&op->arena);
	struct account_id one;
	for (struct slice address; next_administrator(&tenant->administrators, &one);) {
		TRY(find_administrator(op, edit->accounts, tenant->domains, one, &address));
		if (address.len && !ID_EQUAL(one, edit->administrator))
			buf_append(&list, ID_SLICE(one));
	}

	if (edit->appoints && list.len >= ADMINISTRATORS_MAX * sizeof(struct uuid))
		return op_fail(
			op, ERR_LIMIT, "a tenant can have %d administrators", ADMINISTRATORS_MAX);
	if (edit->appoints)
		buf_append(&list, ID_SLICE(edit->administrator));
	tenant->administrators = buf_as_slice(&list);
	return NULL;
}

/* ---- Changing the record ---- */

static struct error *edit_tenant(struct op *op, void *row, bool found, void *context)
{
	const struct edit *edit = context;
	struct tenant *tenant = row;
	if (!found || tenant->state != RECORD_LIVE) {
		if (!edit->creates)
			return no_tenant(op, edit->tenant);
		*tenant = (struct tenant){.revision = tenant->revision, .id = uuid_v7()};
	}

	if (edit->removes && tenant->domains.len)
		return op_fail(op, ERR_INVALID,
			"the tenant still has domains; remove or release them first");
	if (edit->removes)
		tenant->state = RECORD_DELETED;
	if (edit->terms.max_users)
		tenant->max_users = *edit->terms.max_users;
	if (edit->terms.daily_recipients)
		tenant->daily_recipients = *edit->terms.daily_recipients;
	if (edit->terms.is_suspended)
		tenant->is_suspended = *edit->terms.is_suspended;
	if (edit->terms.cap_bytes)
		tenant->cap_bytes = *edit->terms.cap_bytes;
	if (edit->terms.cap_count)
		tenant->cap_count = *edit->terms.cap_count;
	if (edit->terms.route)
		tenant->route = *edit->terms.route;
	if (!ID_IS_NIL(edit->administrator))
		TRY(edit_administrators(op, tenant, edit));
	return edit->domain.len ? edit_domains(op, tenant, edit) : NULL;
}

static struct error *change(struct op *op, struct accounts *accounts, struct edit edit)
{
	struct tenant row;
	struct error *err = record_change(op, accounts,
		&(struct record_change){
			&tenant_table, edit.tenant, &row, &row.revision, edit_tenant, &edit});
	recent_forget(&accounts->tenants);
	return err;
}

static bool is_valid_name(struct slice name)
{
	for (size_t i = 0; i < name.len; i++) {
		const char c = AT(name, i);
		if (!(c >= 'a' && c <= 'z') && !ascii_is_digit(c) && !(i && memchr("-._", c, 3)))
			return false;
	}
	return name.len && name.len <= TENANT_NAME_MAX;
}

struct error *tenant_create(struct op *op, struct accounts *accounts, struct slice tenant)
{
	if (!is_valid_name(tenant))
		return op_fail(op, ERR_INVALID,
			"a tenant's name must have 1 to %d letters from a to z, digits, dots, "
			"hyphens or underscores, and begin with a letter or digit",
			TENANT_NAME_MAX);
	TRY(directory_list_name(op, accounts, DIRECTORY_TENANT, tenant, (struct account_id){0}));
	return change(op, accounts, (struct edit){tenant, .creates = true});
}

static struct error *delete_record(struct op *op, struct accounts *accounts, struct slice tenant)
{
	struct tenant stored, exact;
	TRY(tenant_read(op, accounts, tenant, &stored));
	TRY(tenant_get(op, accounts, tenant, &exact));
	for (struct slice name; domain_set_next(&stored.domains, &name);)
		if (!domain_set_has(exact.domains, name))
			TRY(change(op, accounts, (struct edit){tenant, name}));

	return change(op, accounts, (struct edit){tenant, .removes = true});
}

struct error *tenant_delete(struct op *op, struct accounts *accounts, struct slice tenant)
{
	const uint64_t before_us = clock_realtime_us();
	struct error *err = delete_record(op, accounts, tenant);
	if (!err || err->kind == ERR_NOT_FOUND)
		TRY(directory_unlist_name(op, accounts, DIRECTORY_TENANT, tenant, before_us));
	return err;
}

struct error *tenant_set_administrator(struct op *op, struct accounts *accounts,
	struct slice tenant, const struct user_info *user, bool is_one)
{
	struct tenant row;
	TRY(tenant_get(op, accounts, tenant, &row));
	if (!domain_set_has(row.domains, user->address))
		return op_fail(op, ERR_INVALID, SLICE_FMT " is not a user of the tenant",
			SLICE_ARG(user->address));
	return change(op, accounts,
		(struct edit){tenant, .administrator = user->account, .appoints = is_one,
			.accounts = accounts});
}

struct error *tenant_set_terms(
	struct op *op, struct accounts *accounts, struct slice tenant, struct tenant_terms terms)
{
	return change(op, accounts, (struct edit){tenant, .terms = terms});
}

static struct error *assign_domain(struct op *op, void *row, bool found, void *context)
{
	const struct edit *edit = context;
	struct domain *domain = row;
	const bool is_live = found && domain->state == RECORD_LIVE;
	const bool is_own = slice_equal(domain->tenant, edit->tenant);
	if (edit->adds ? !is_live : !is_own)
		return op_fail(op, ERR_NOT_FOUND, "the tenant has no domain " SLICE_FMT,
			SLICE_ARG(edit->domain));
	if (domain->tenant.len && !is_own)
		return op_fail(op, ERR_EXISTS, SLICE_FMT " belongs to another tenant",
			SLICE_ARG(edit->domain));
	if (is_live && edit->adds != is_own)
		domain_change_hands(domain);
	/* A removed domain keeps its tenant, because the resolver must know which tenant had the
	 * domain. */
	if (is_live) {
		domain->tenant = edit->adds ? edit->tenant : SLICE_NONE;
		domain->released_by = edit->released_by;
	}
	return NULL;
}

/* Returns the second half of the tenant's id, which is random and never 0. */
static uint64_t short_id_of(const struct tenant *tenant)
{
	struct reader half = reader_of(slice_from(uuid_as_slice(&tenant->id), sizeof(uint64_t)));
	return reader_u64(&half);
}

struct error *domain_was_another_tenants(struct op *op, struct accounts *accounts,
	struct slice tenant, struct slice domain, bool *ret_was)
{
	struct tenant heir;
	struct domain row;
	TRY(tenant_read(op, accounts, tenant, &heir));
	TRY(domain_must_exist(op, accounts, domain, &row));
	*ret_was = row.released_by && row.released_by != short_id_of(&heir);
	return NULL;
}

struct error *tenant_add_domain(
	struct op *op, struct accounts *accounts, struct slice tenant, struct slice domain)
{
	struct edit edit = {tenant, domain, .adds = true};
	TRY(change(op, accounts, edit));
	return domain_change(op, accounts, domain, assign_domain, &edit, &(struct domain){0});
}

struct error *domain_may_leave_tenant(struct op *op, struct accounts *accounts, struct slice domain)
{
	bool is_suspended;
	TRY(tenant_is_suspended(op, accounts, domain, &is_suspended));
	if (!is_suspended)
		return NULL;
	return op_fail(op, ERR_INVALID,
		"the tenant of " SLICE_FMT
		" is suspended, and this would send its held mail; decide "
		"on that mail, and resume the tenant first",
		SLICE_ARG(domain));
}

struct error *tenant_release_domain(
	struct op *op, struct accounts *accounts, struct slice tenant, struct slice domain)
{
	struct tenant stored;
	TRY(tenant_read(op, accounts, tenant, &stored));
	struct edit edit = {tenant, domain,
		.released_by = features_allow(FEATURE_LEVEL_9) ? short_id_of(&stored) : 0};
	struct error *err =
		domain_change(op, accounts, domain, assign_domain, &edit, &(struct domain){0});
	/* If an earlier release of the domain was interrupted, only its name in the tenant's list
	 * remains to be removed. */
	if (err && err->kind == ERR_NOT_FOUND && domain_set_has(stored.domains, domain))
		err = NULL;
	TRY(err);
	return change(op, accounts, edit);
}
