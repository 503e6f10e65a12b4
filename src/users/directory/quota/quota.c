/* An account's limits are its own, else its domain's, else the global default. */

#include "users/directory/account_private.h"
#include "users/directory/quota/quota_policy.h"

static struct quota_limits limits_of(
	const struct accounts *accounts, const struct user *user, const struct domain *domain)
{
	return quota_in_force(accounts, (struct quota_limits){user->quota_bytes, user->quota_count},
		(struct quota_limits){domain->quota_bytes, domain->quota_count});
}

/* A domain's limits are cached, because many users share a domain, whose row would otherwise be
 * among the most read. They are cached only briefly, because their age adds to the age of the
 * user's cached limits. */
static struct error *read_domain_limits(struct op *op, struct accounts *accounts, struct slice name,
	struct quota_limits *ret_limits)
{
	struct domain domain;
	struct slice bytes;
	bool found;
	const struct slice key =
		slice_printf(&op->arena, "limits of the domain " SLICE_FMT, SLICE_ARG(name));
	if (recent_find_bytes(&accounts->quotas, &op->arena, key, &bytes)) {
		LOAD(ret_limits, bytes, 0);
		return NULL;
	}
	TRY(record_read(op, accounts, &domain_table, name, &domain, &bytes, &found));
	*ret_limits = (struct quota_limits){domain.quota_bytes, domain.quota_count};
	recent_keep_bytes(
		&accounts->quotas, key, slice_of(ret_limits, sizeof(*ret_limits)), NS_PER_S / 2);
	return NULL;
}

static struct error *read_limits(struct op *op, struct accounts *accounts, struct slice address,
	struct quota_limits *ret_limits)
{
	struct user user;
	struct quota_limits of_domain;
	struct slice encoded;
	bool found;
	TRY(record_read(op, accounts, &user_table, address, &user, &encoded, &found));
	TRY(read_domain_limits(op, accounts, domain_of(address), &of_domain));
	*ret_limits = quota_in_force(
		accounts, (struct quota_limits){user.quota_bytes, user.quota_count}, of_domain);
	return NULL;
}

void quota_learn(struct accounts *accounts, const struct user *user, const struct domain *domain)
{
	struct quota_limits limits = limits_of(accounts, user, domain);
	recent_keep(&accounts->quotas, uuid_as_slice(&user->account_id), &limits);
}

struct error *quota_limits_of(struct op *op, void *context, struct account_id account,
	struct slice address, uint64_t *ret_bytes, uint64_t *ret_count)
{
	struct accounts *accounts = context;
	struct quota_limits limits;
	if (!recent_find(&accounts->quotas, ID_SLICE(account), &limits)) {
		TRY(read_limits(op, accounts, address, &limits));
		recent_keep(&accounts->quotas, ID_SLICE(account), &limits);
	}
	*ret_bytes = limits.bytes;
	*ret_count = limits.count;
	return NULL;
}

bool account_has_quota_admins(void)
{
	return account_config.quota_admin != NULL;
}

struct error *account_may_set_quota(struct op *op, struct accounts *accounts,
	struct account_id account, struct slice address, bool *ret_may)
{
	struct address parsed;
	*ret_may = false;
	if (!account_has_quota_admins())
		return NULL;
	TRY(address_normalise(op, accounts, address, &parsed));
	struct buf admin = buf_in(&op->arena);
	buf_printf(&admin, "%s@" SLICE_FMT, account_config.quota_admin, SLICE_ARG(parsed.domain));
	return account_may_send_as(op, accounts, account, buf_as_slice(&admin), ret_may);
}
