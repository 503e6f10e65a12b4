/* Stores the default quota and the domains' caps, and applies them. */

#include "users/directory/quota/quota_policy.h"

#include "users/directory/account_private.h"
#include "storage/engine/overwrite.h"
#include "storage/engine/rows.h"
#include "storage/schema/quota_policy.h"
#include "users/directory/tenants/tenants.h"

#define SERVER SLICE("*")

struct error *quota_cap_get(
	struct op *op, struct accounts *accounts, struct slice domain, struct quota_limits *ret_cap)
{
	struct quota_policy row;
	struct slice encoded;
	bool found;
	TRY(record_read(op, accounts, &quota_policy_table, domain, &row, &encoded, &found));
	*ret_cap = (struct quota_limits){found ? row.bytes : 0, found ? row.count : 0};
	return NULL;
}

static struct error *put_limits(struct op *op, void *row, bool found, void *context)
{
	const struct quota_limits *limits = context;
	struct quota_policy *policy = row;
	policy->bytes = limits->bytes;
	policy->count = limits->count;
	return NULL;
}

struct error *quota_cap_set(
	struct op *op, struct accounts *accounts, struct slice domain, struct quota_limits cap)
{
	struct quota_policy row;
	struct quota_limits before;
	TRY(quota_cap_get(op, accounts, domain, &before));
	if (!cap.bytes && !cap.count && !before.bytes && !before.count)
		return NULL;
	return record_change(op, accounts,
		&(struct record_change){.table = &quota_policy_table,
			.name = domain,
			.row = &row,
			.revision = &row.revision,
			.change = put_limits,
			.context = &cap});
}

static void use_default(struct accounts *accounts, struct quota_limits limits)
{
	if (accounts->default_bytes == limits.bytes && accounts->default_count == limits.count)
		return;
	accounts->default_bytes = limits.bytes;
	accounts->default_count = limits.count;
	recent_forget(&accounts->quotas);
}

struct error *quota_default_load(
	struct op *op, struct accounts *accounts, struct quota_limits *ret_stored)
{
	TRY(quota_cap_get(op, accounts, SERVER, ret_stored));
	use_default(accounts, *ret_stored);
	return NULL;
}

struct error *quota_default_set(
	struct op *op, struct accounts *accounts, struct quota_limits limits)
{
	TRY(quota_cap_set(op, accounts, SERVER, limits));
	use_default(accounts, limits);
	return NULL;
}

struct error *quota_default_repair(struct op *op, struct engine *engine, bool *ret_was_damaged)
{
	struct quota_policy row;
	bool found;
	struct error *err = rows_get(engine, op, &quota_policy_table, SERVER, SLICE_NONE,
		&quota_policy_row, &found, &row);
	*ret_was_damaged = err && err->kind == ERR_CORRUPT;
	if (!*ret_was_damaged)
		return err;

	const struct mutation removal = {&quota_policy_table, SERVER, .is_delete = true};
	TRY(engine_overwrite(engine, op, &removal, 1));
	row = (struct quota_policy){
		.revision = 1, .bytes = QUOTA_UNLIMITED, .count = QUOTA_UNLIMITED};
	const struct mutation put = {&quota_policy_table, SERVER,
		.value = row_encode_in(&op->arena, &quota_policy_row, &row)};
	const struct cas cas = {
		&quota_policy_table, SERVER, .mutations = &put, .mutation_count = 1};
	struct slice current;
	return engine_cas(engine, op, &cas, &current);
}

static struct quota_limits or_else(struct quota_limits limits, struct quota_limits other)
{
	return (struct quota_limits){limits.bytes ? limits.bytes : other.bytes,
		limits.count ? limits.count : other.count};
}

struct quota_limits quota_inherit(
	const struct accounts *accounts, struct quota_limits own, struct quota_limits domain)
{
	const struct quota_limits stored = {accounts->default_bytes, accounts->default_count};
	const struct quota_limits set = {account_config.quota_bytes, account_config.quota_messages};
	return or_else(or_else(own, domain), or_else(stored, set));
}

struct quota_limits quota_in_force(
	const struct accounts *accounts, struct quota_limits own, struct quota_limits domain)
{
	const struct quota_limits limits = quota_inherit(accounts, own, domain);
	return (struct quota_limits){limits.bytes < QUOTA_UNLIMITED ? limits.bytes : 0,
		limits.count < QUOTA_UNLIMITED ? limits.count : 0};
}

static uint64_t lower_cap(uint64_t a, uint64_t b)
{
	return a && b ? MIN_OF(a, b) : MAX_OF(a, b);
}

static bool fits_cap(uint64_t *inout_limit, uint64_t inherited, uint64_t cap)
{
	if (cap && !*inout_limit && (!inherited || inherited > cap))
		*inout_limit = cap;
	return !cap || *inout_limit <= cap;
}

struct error *quota_cap_apply(struct op *op, struct accounts *accounts, struct slice address,
	struct quota_limits *inout_limits)
{
	struct address parsed;
	struct domain_info domain;
	struct quota_limits cap;
	TRY(address_normalise(op, accounts, address, &parsed));
	TRY(domain_get(op, accounts, parsed.domain, &domain));
	TRY(quota_cap_get(op, accounts, domain.name, &cap));
	struct tenant tenant = {0};
	if (domain.tenant.len)
		TRY(tenant_read(op, accounts, domain.tenant, &tenant));
	cap = (struct quota_limits){
		lower_cap(cap.bytes, tenant.cap_bytes), lower_cap(cap.count, tenant.cap_count)};

	struct quota_limits inherited =
		quota_inherit(accounts, (struct quota_limits){0}, domain.quota);
	if (!fits_cap(&inout_limits->bytes, inherited.bytes, cap.bytes))
		return op_fail(op, ERR_DENIED,
			"a domain administrator may grant at most %llu bytes",
			(unsigned long long)cap.bytes);
	if (!fits_cap(&inout_limits->count, inherited.count, cap.count))
		return op_fail(op, ERR_DENIED,
			"a domain administrator may grant at most %llu messages",
			(unsigned long long)cap.count);
	return NULL;
}
