#include "users/directory/account_private.h"
#include "users/directory/quota_policy.h"

/* An account's limits are its own, else its domain's, else the global default. */

static struct quota_limits limits_of(
	const struct accounts *accounts, const struct user *user, const struct domain *domain)
{
	return quota_in_force(accounts, (struct quota_limits){user->quota_bytes, user->quota_count},
		(struct quota_limits){domain->quota_bytes, domain->quota_count});
}

static struct error *read_limits(struct op *op, struct accounts *accounts, struct slice address,
	struct quota_limits *ret_limits)
{
	struct user user;
	struct domain domain;
	struct slice encoded;
	bool found;
	TRY(record_read(op, accounts, &user_table, address, &user, &encoded, &found));
	TRY(record_read(
		op, accounts, &domain_table, domain_of(address), &domain, &encoded, &found));
	*ret_limits = limits_of(accounts, &user, &domain);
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
