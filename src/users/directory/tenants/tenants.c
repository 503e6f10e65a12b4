/* Finds the tenant that a name belongs to, and applies that tenant's suspension and limits. */

#include "users/directory/tenants/tenants.h"

#include "users/directory/account_private.h"
#include "base/fair_share.h"

/* The next DNS check replaces a stored problem long before this lifetime ends. */
#define PROBLEM_LASTS_NS (7 * 86400 * NS_PER_S)

/* For a name that is not ours, or is malformed, the result is an empty row in the state
 * RECORD_DELETED. */
static struct error *read_domain(
	struct op *op, struct accounts *accounts, struct slice name, struct domain *ret_row)
{
	struct slice domain;
	struct domain row;
	*ret_row = (struct domain){.state = RECORD_DELETED};
	if (!name.len || domain_normalise(op, domain_of_name(name), &domain))
		return NULL;
	TRY(domain_read_cached(op, accounts, domain, &row));
	if (row.state == RECORD_LIVE)
		*ret_row = row;
	return NULL;
}

struct error *tenant_of(
	struct op *op, struct accounts *accounts, struct slice name, struct slice *ret_tenant)
{
	struct domain row;
	TRY(read_domain(op, accounts, name, &row));
	*ret_tenant = row.tenant;
	return NULL;
}

uint64_t tenant_share_key(struct op *op, struct accounts *accounts, struct slice name)
{
	struct slice tenant = SLICE_NONE;
	return !accounts || tenant_of(op, accounts, name, &tenant) ? 0 : fair_share_key(tenant);
}

/* The row is zeroed if another node has just removed the tenant. */
static struct error *read_tenant_cached(
	struct op *op, struct accounts *accounts, struct slice tenant, struct tenant *ret_row)
{
	struct slice encoded;
	if (recent_find_bytes(&accounts->tenants, &op->arena, tenant, &encoded))
		return row_decode(op, &tenant_row, encoded, ret_row);

	struct error *err = tenant_read(op, accounts, tenant, ret_row);
	if (err) {
		*ret_row = (struct tenant){0};
		return err->kind == ERR_NOT_FOUND ? NULL : err;
	}
	ret_row->domains = SLICE_NONE;
	recent_keep_bytes(&accounts->tenants, tenant,
		row_encode_in(&op->arena, &tenant_row, ret_row), RECENT_NS);
	return NULL;
}

struct error *tenant_terms_of(
	struct op *op, struct accounts *accounts, struct slice name, struct tenant *ret_row)
{
	struct slice tenant = SLICE_NONE;
	*ret_row = (struct tenant){0};
	TRY(tenant_of(op, accounts, name, &tenant));
	return tenant.len ? read_tenant_cached(op, accounts, tenant, ret_row) : NULL;
}

struct error *tenant_ref_of(
	struct op *op, struct accounts *accounts, struct slice name, struct tenant_ref *ret_ref)
{
	struct domain domain;
	struct tenant row = {.id = OPERATOR_TENANT_ID};
	*ret_ref = (struct tenant_ref){0};

	TRY(read_domain(op, accounts, name, &domain));
	if (domain.tenant.len)
		TRY(read_tenant_cached(op, accounts, domain.tenant, &row));
	if (domain.state == RECORD_LIVE)
		*ret_ref = (struct tenant_ref){row.id, domain.tenant};
	return NULL;
}

struct error *user_has_had_address(struct op *op, struct accounts *accounts, struct slice address,
	uint64_t since_us, bool *ret_has)
{
	struct address parsed;
	struct user_info user;
	struct error *err = address_normalise(op, accounts, address, &parsed);
	if (!err)
		err = user_get(op, accounts, parsed.text, &user);
	*ret_has = !err && user.created_us && user.has_address_since_us <= since_us;
	return err && err->kind != ERR_NOT_FOUND && err->kind != ERR_INVALID ? err : NULL;
}

struct error *domain_acquired_at(
	struct op *op, struct accounts *accounts, struct slice name, uint64_t *ret_us)
{
	struct domain row;
	TRY(read_domain(op, accounts, name, &row));
	*ret_us = domain_acquired_us(&row);
	return NULL;
}

struct error *tenants_of_delivery(struct op *op, struct accounts *accounts, struct slice recipient,
	const struct delivery_target *target, struct mail_tenants *tenants)
{
	const struct slice local = target->kind == TARGET_OUTSIDE ? SLICE_NONE : target->address;
	struct tenant_ref ref;
	TRY(tenant_ref_of(op, accounts, recipient, &ref));
	tenants->recipient = ref.id;
	if (!slice_equal(domain_of_name(recipient), domain_of_name(local)))
		TRY(tenant_ref_of(op, accounts, local, &ref));
	tenants->target = ref.id;
	return NULL;
}

struct error *domain_is_elsewhere(
	struct op *op, struct accounts *accounts, struct slice name, bool *ret_is)
{
	struct domain row;
	TRY(read_domain(op, accounts, name, &row));
	*ret_is = row.is_elsewhere;
	return NULL;
}

struct error *domain_is_hosted_here(
	struct op *op, void *accounts, struct slice domain, bool *ret_is)
{
	struct domain_info info;
	struct error *err = domain_get(op, accounts, domain, &info);
	*ret_is = !err && !info.is_elsewhere;
	return err && (err->kind == ERR_NOT_FOUND || err->kind == ERR_INVALID) ? NULL : err;
}

struct error *tenants_differ(struct op *op, struct accounts *accounts, struct slice name,
	struct slice other, bool *ret_differ)
{
	struct slice first = SLICE_NONE, second = SLICE_NONE;
	if (!slice_equal(domain_of_name(name), domain_of_name(other))) {
		TRY(tenant_of(op, accounts, name, &first));
		TRY(tenant_of(op, accounts, other, &second));
	}
	*ret_differ = !slice_equal(first, second);
	return NULL;
}

struct error *tenants_differ_now(struct op *op, struct accounts *accounts, struct slice name,
	struct slice other, bool *ret_differ)
{
	struct domain_info first = {0}, second = {0};
	if (!slice_equal(domain_of_name(name), domain_of_name(other))) {
		TRY(domain_get(op, accounts, domain_of_name(name), &first));
		TRY(domain_get(op, accounts, domain_of_name(other), &second));
	}
	*ret_differ = !slice_equal(first.tenant, second.tenant);
	return NULL;
}

struct error *tenants_of_accounts_differ(struct op *op, struct accounts *accounts,
	struct account_id account, struct account_id other, bool *ret_differ)
{
	struct slice first, second;
	*ret_differ = true;
	struct error *err = account_address(op, accounts, account, &first);
	if (!err)
		err = account_address(op, accounts, other, &second);
	if (err)
		return err->kind == ERR_NOT_FOUND ? NULL : err;
	return tenants_differ(op, accounts, first, second, ret_differ);
}

struct error *tenant_ref_is_suspended(struct op *op, struct accounts *accounts,
	struct tenant_ref ref, struct slice name, bool *ret_is)
{
	struct tenant row = {0};
	if (uuid_is_nil(ref.id))
		TRY(tenant_of(op, accounts, name, &ref.name));
	struct error *err = ref.name.len ? tenant_read(op, accounts, ref.name, &row) : NULL;
	*ret_is = !err && row.is_suspended && (uuid_is_nil(ref.id) || uuid_equal(ref.id, row.id));
	/* The record or the cache may name a tenant that has been removed. */
	return err && err->kind != ERR_NOT_FOUND ? err : NULL;
}

struct error *tenant_is_suspended(
	struct op *op, struct accounts *accounts, struct slice name, bool *ret_is)
{
	return tenant_ref_is_suspended(op, accounts, (struct tenant_ref){0}, name, ret_is);
}

struct error *tenant_confine(
	struct op *op, struct accounts *accounts, struct slice name, struct list_part *part)
{
	struct slice tenant = SLICE_NONE;
	struct tenant row = {0};
	TRY(tenant_of(op, accounts, name, &tenant));
	if (tenant.len)
		TRY(tenant_get(op, accounts, tenant, &row));
	part->domains = row.domains;
	part->skips_tenants = !tenant.len;
	return NULL;
}

struct error *tenant_count_outside(struct op *op, struct accounts *accounts, struct slice tenant,
	struct slice recipient, const struct delivery_target *targets, size_t count,
	uint64_t *inout_count)
{
	struct slice owner = SLICE_NONE;
	TRY(tenant_of(op, accounts, recipient, &owner));
	if (!slice_equal(owner, tenant)) {
		++*inout_count;
		return NULL;
	}

	struct hash_map exits = {0};
	for (size_t i = 0; i < count; i++)
		if (targets[i].exit.len && targets[i].kind != TARGET_ERROR)
			hash_map_put(&exits, targets[i].exit, &exits);
	*inout_count += exits.count;
	hash_map_done(&exits);
	return NULL;
}

static struct error *count_name(struct op *op, struct accounts *accounts, struct slice name,
	void *counters, bool *ret_taken)
{
	uint64_t *counter = hash_map_find(counters, domain_of(name));
	if (counter)
		++*counter;
	return NULL;
}

struct error *tenant_count_users(struct op *op, struct accounts *accounts, const struct slice *sets,
	size_t count, uint64_t *ret_users)
{
	struct hash_map counters = {0};
	for (size_t i = 0; i < count; i++) {
		ret_users[i] = 0;
		for (struct slice rest = sets[i], domain; domain_set_next(&rest, &domain);)
			hash_map_put(&counters, domain, &ret_users[i]);
	}
	struct error *err =
		counters.count ? directory_each(op, accounts, DIRECTORY_USER,
					 &(struct list_part){.limit = 1}, count_name, &counters)
			       : NULL;
	hash_map_done(&counters);
	return err;
}

static struct error *count_record(
	struct op *op, struct accounts *accounts, struct slice name, void *count, bool *ret_taken)
{
	struct user user;
	TRY(user_read(op, accounts, name, &user));
	*(uint64_t *)count += user.state != RECORD_DELETED;
	return NULL;
}

struct error *tenant_check_room(
	struct op *op, struct accounts *accounts, struct slice tenant, uint64_t more)
{
	struct tenant row = {0};
	uint64_t users;
	if (tenant.len)
		TRY(tenant_get(op, accounts, tenant, &row));
	if (!row.max_users)
		return NULL;
	TRY(tenant_count_users(op, accounts, &row.domains, 1, &users));
	if (users + more <= row.max_users)
		return NULL;

	/* An interrupted request may have left a listed name without a user, so the records are
	 * counted before the request is refused. */
	users = 0;
	TRY(directory_each(op, accounts, DIRECTORY_USER,
		&(struct list_part){.domains = row.domains, .limit = 1}, count_record, &users));
	if (users + more <= row.max_users)
		return NULL;
	return op_fail(op, ERR_LIMIT,
		"the tenant " SLICE_FMT " has reached its limit of %llu users", SLICE_ARG(tenant),
		(unsigned long long)row.max_users);
}

void tenant_note_dns_problem(struct accounts *accounts, struct slice domain, struct slice text)
{
	recent_keep_bytes(&accounts->problems, domain, text, PROBLEM_LASTS_NS);
}

struct slice tenant_dns_problem(struct op *op, struct accounts *accounts, struct slice domain)
{
	struct slice text;
	return recent_find_bytes(&accounts->problems, &op->arena, domain, &text) ? text
										 : SLICE_NONE;
}
