/* Creates, reads, changes and lists the records of domains. */

#include "users/directory/addresses/targets.h"

#include "base/clock.h"
#include "base/random.h"
#include "storage/schema/feature_level.h"
#include "users/directory/tenants/tenants.h"

struct error *domain_must_exist(
	struct op *op, struct accounts *accounts, struct slice name, struct domain *ret_domain)
{
	struct slice encoded;
	bool found;
	TRY(record_read(op, accounts, &domain_table, name, ret_domain, &encoded, &found));
	if (!found || ret_domain->state != RECORD_LIVE)
		return op_fail(op, ERR_NOT_FOUND, "no domain " SLICE_FMT, SLICE_ARG(name));
	return NULL;
}

struct error *domain_must_take_names(
	struct op *op, struct accounts *accounts, struct slice name, struct domain *ret_domain)
{
	TRY(domain_must_exist(op, accounts, name, ret_domain));
	return ret_domain->is_leaving
		       ? op_fail(op, ERR_NOT_FOUND, "the domain " SLICE_FMT " is being removed",
				 SLICE_ARG(name))
		       : NULL;
}

struct error *domain_read_cached(
	struct op *op, struct accounts *accounts, struct slice name, struct domain *ret_domain)
{
	struct slice encoded;
	bool found;
	if (recent_find_bytes(&accounts->domains, &op->arena, name, &encoded))
		return row_decode(op, &domain_row, encoded, ret_domain);
	TRY(record_read(op, accounts, &domain_table, name, ret_domain, &encoded, &found));
	if (!found)
		ret_domain->state = RECORD_DELETED;
	ret_domain->alias_of = ret_domain->patterns = SLICE_NONE;
	if (ret_domain->state == RECORD_LIVE)
		recent_keep_bytes(&accounts->domains, name,
			row_encode_in(&op->arena, &domain_row, ret_domain), RECENT_NS);
	return NULL;
}

struct error *domain_of_recipient(
	struct op *op, struct accounts *accounts, struct slice name, struct domain *ret_domain)
{
	TRY(domain_read_cached(op, accounts, name, ret_domain));
	if (ret_domain->state != RECORD_LIVE)
		return op_fail(op, ERR_NOT_FOUND, "no domain " SLICE_FMT, SLICE_ARG(name));
	return NULL;
}

struct error *domain_is_ours(
	struct op *op, struct accounts *accounts, struct slice name, bool *ret_is)
{
	struct domain row;
	struct error *err = domain_of_recipient(op, accounts, name, &row);
	*ret_is = !err;
	return err && err->kind == ERR_NOT_FOUND ? NULL : err;
}

struct error *domain_change(struct op *op, struct accounts *accounts, struct slice name,
	struct error *(*edit)(struct op *op, void *row, bool found, void *context), void *context,
	struct domain *ret_domain)
{
	struct record_change change = {.table = &domain_table,
		.name = name,
		.row = ret_domain,
		.revision = &ret_domain->revision,
		.change = edit,
		.context = context};
	TRY(record_change(op, accounts, &change));
	recent_forget(&accounts->domains);
	return NULL;
}

struct error *domain_salt_key(
	struct op *op, struct accounts *accounts, struct slice user_name, uint64_t *ret_key)
{
	struct address address;
	struct domain domain;
	TRY(address_normalise(op, accounts, user_name, &address));
	TRY(domain_of_recipient(op, accounts, address.domain, &domain));
	*ret_key = domain.salt_key;
	return NULL;
}

void domain_change_hands(struct domain *domain)
{
	domain->owned_since = domain->revision;
	if (features_allow(FEATURE_LEVEL_9))
		domain->acquired_us = clock_realtime_us();
}

static struct error *make_domain(struct op *op, void *row, bool found, void *context)
{
	struct domain *domain = row;
	if (found && domain->state == RECORD_LIVE)
		return op_fail(op, ERR_EXISTS,
			domain->is_leaving ? "the domain is being removed; repeat its removal first"
					   : "the domain already exists");
	uint32_t revision = domain->revision;
	*domain = (struct domain){.revision = revision,
		.created_us = clock_realtime_us(),
		.is_elsewhere = *(bool *)context,
		.salt_key = random_u64() | 1};
	domain_change_hands(domain);
	return NULL;
}

static struct error *locate_domain(struct op *op, void *row, bool found, void *context)
{
	struct domain *domain = row;
	if (!found || domain->state != RECORD_LIVE)
		return op_fail(op, ERR_NOT_FOUND, "no such domain");
	domain->is_elsewhere = *(bool *)context;
	return NULL;
}

struct error *domain_set_elsewhere(
	struct op *op, struct accounts *accounts, struct slice domain, bool is_elsewhere)
{
	TRY(domain_normalise(op, domain, &domain));
	return domain_change(
		op, accounts, domain, locate_domain, &is_elsewhere, &(struct domain){0});
}

struct error *domain_create(struct op *op, struct accounts *accounts, struct slice name)
{
	return domain_add(op, accounts, name, false);
}

struct error *domain_add(
	struct op *op, struct accounts *accounts, struct slice name, bool is_elsewhere)
{
	struct domain row;
	struct slice domain;
	TRY(domain_normalise(op, name, &domain));
	struct record_change change = {.table = &domain_table,
		.name = domain,
		.row = &row,
		.revision = &row.revision,
		.change = make_domain,
		.context = &is_elsewhere};
	/* List the name first: a surplus name is skipped, but a missing one would hide the
	 * domain. */
	TRY(directory_list_name(op, accounts, DIRECTORY_DOMAIN, domain, (struct account_id){0}));
	return record_change(op, accounts, &change);
}

struct error *domain_get(
	struct op *op, struct accounts *accounts, struct slice name, struct domain_info *ret_domain)
{
	struct domain row;
	struct slice domain;
	TRY(domain_normalise(op, name, &domain));
	TRY(domain_must_exist(op, accounts, domain, &row));
	*ret_domain = (struct domain_info){.name = domain,
		.created_us = row.created_us,
		.tenant = row.tenant,
		.is_elsewhere = row.is_elsewhere,
		.quota = {.bytes = row.quota_bytes, .count = row.quota_count}};
	return NULL;
}

struct listed_domains {
	struct domain_info *items;
	size_t count;
};

static struct error *list_domain(
	struct op *op, struct accounts *accounts, struct slice name, void *context, bool *ret_taken)
{
	struct listed_domains *domains = context;
	struct domain row;
	struct slice encoded;
	bool found;
	struct error *err = record_read(op, accounts, &domain_table, name, &row, &encoded, &found);
	if (engine_skip_damaged(op, &domain_table, err))
		return NULL;
	TRY(err);
	*ret_taken = found && row.state == RECORD_LIVE;
	if (*ret_taken)
		domains->items[domains->count++] = (struct domain_info){.name = name,
			.created_us = row.created_us,
			.tenant = row.tenant,
			.is_elsewhere = row.is_elsewhere,
			.quota = {.bytes = row.quota_bytes, .count = row.quota_count}};
	return NULL;
}

struct error *domain_list(struct op *op, struct accounts *accounts, struct list_part *part,
	struct domain_info **ret_domains, size_t *ret_count)
{
	struct listed_domains domains = {
		.items = ARENA_ARRAY(&op->arena, struct domain_info, part->limit + 1)};
	TRY(directory_each(op, accounts, DIRECTORY_DOMAIN, part, list_domain, &domains));
	*ret_domains = domains.items;
	*ret_count = domains.count;
	return NULL;
}

static struct error *limit_domain(struct op *op, void *row, bool found, void *context)
{
	struct domain *domain = row;
	const struct quota_limits *quota = context;
	if (!found || domain->state != RECORD_LIVE)
		return op_fail(op, ERR_NOT_FOUND, "no such domain");
	domain->quota_bytes = quota->bytes;
	domain->quota_count = quota->count;
	return NULL;
}

struct error *domain_set_quota(
	struct op *op, struct accounts *accounts, struct slice name, struct quota_limits quota)
{
	struct domain row;
	struct slice domain;
	TRY(domain_normalise(op, name, &domain));
	struct record_change change = {.table = &domain_table,
		.name = domain,
		.row = &row,
		.revision = &row.revision,
		.change = limit_domain,
		.context = &quota};
	TRY(record_change(op, accounts, &change));
	recent_forget(&accounts->domains);
	recent_forget(&accounts->quotas);
	return NULL;
}
