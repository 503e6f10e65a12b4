/* Removes a domain: closes it, clears what it owns, and deletes its record last. */

#include "jobs/lifecycle/domain.h"

#include "mail/store/account/expiry_rules.h"
#include "mta/limits/limits.h"
#include "mta/mailauth/keys.h"
#include "mta/rules/lists.h"
#include "storage/engine/reserve.h"
#include "storage/schema/activity.h"
#include "storage/schema/admin.h"
#include "storage/schema/directory.h"
#include "storage/schema/dkim.h"
#include "storage/schema/quota_policy.h"
#include "storage/schema/retention.h"
#include "storage/schema/rules.h"
#include "storage/schema/sending.h"
#include "storage/engine/rows.h"
#include "users/auth/admin_token.h"
#include "users/directory/domain_removal.h"
#include "users/directory/quota/quota_policy.h"
#include "users/directory/moving/residence.h"

static struct error *revoke_tokens(struct op *op, const struct domain_lifecycle *life)
{
	struct admin_token_info *tokens;
	size_t count;
	TRY(admin_token_list(op, life->admin_tokens, &tokens, &count));
	for (size_t i = 0; i < count; i++) {
		struct error *err =
			slice_equal(tokens[i].token.domain, life->name)
				? admin_token_revoke(op, life->admin_tokens, tokens[i].id)
				: NULL;
		if (err && err->kind != ERR_NOT_FOUND)
			return err;
	}
	return NULL;
}

static struct error *remove_keys(struct op *op, const struct domain_lifecycle *life)
{
	return dkim_keys_purge(op, life->signer, life->name);
}

static struct error *remove_reports(struct op *op, const struct domain_lifecycle *life)
{
	return rows_clear(life->engine, op, &sender_report_table, life->name);
}

/* The legal hold is in the same partition as the expiry rules, and is kept. */
static struct error *remove_expiry_rules(struct op *op, const struct domain_lifecycle *life)
{
	return expiry_rules_remove(op, life->engine, life->name, SLICE_NONE);
}

static struct error *remove_lists(struct op *op, const struct domain_lifecycle *life)
{
	return rule_lists_purge(op, life->rule_lists, (struct list_owner){.domain = life->name});
}

static struct error *remove_sending_limit(struct op *op, const struct domain_lifecycle *life)
{
	return sending_limit_set(op, life->accounts, (struct limit_owner){.domain = life->name}, 0);
}

static struct error *remove_quota_cap(struct op *op, const struct domain_lifecycle *life)
{
	return quota_cap_set(op, life->accounts, life->name, (struct quota_limits){0});
}

static struct error *remove_relayed_names(struct op *op, const struct domain_lifecycle *life)
{
	return residence_forget_relayed(op, life->accounts, life->name);
}

/* This list has one entry for each table that tables.c assigns to domains. The tokens are revoked
 * first, so that the domain's administrators cannot add anything after the other steps. */
static const struct {
	const struct table *table;
	struct error *(*clear)(struct op *op, const struct domain_lifecycle *life);
} belongings[] = {
	{&admin_token_table, revoke_tokens},
	{&dkim_key_table, remove_keys},
	{&sender_report_table, remove_reports},
	{&retention_table, remove_expiry_rules},
	{&rule_list_table, remove_lists},
	{&sending_limit_table, remove_sending_limit},
	{&quota_policy_table, remove_quota_cap},
	{&directory_table, remove_relayed_names},
};

bool lifecycle_clears_for_domain(const struct table *table)
{
	for (size_t i = 0; i < ARRAY_SIZE(belongings); i++)
		if (belongings[i].table == table)
			return true;
	return false;
}

static struct error *clear_belongings(struct op *op, const struct domain_lifecycle *life)
{
	for (size_t i = 0; i < ARRAY_SIZE(belongings); i++)
		TRY(belongings[i].clear(op, life));
	return NULL;
}

struct error *lifecycle_remove_domain(struct op *op, const struct domain_lifecycle *life)
{
	USE_DISK_RESERVE(op);
	struct domain_info domain;
	TRY(domain_get(op, life->accounts, life->name, &domain));
	TRY(domain_begin_removal(op, life->accounts, life->name));
	if (domain.tenant.len && life->links)
		TRY(tenant_end_links(op, life->accounts, domain.tenant, life->name, life->links));
	TRY(clear_belongings(op, life));
	return domain_end_removal(op, life->accounts, life->name);
}

struct error *lifecycle_prepare_domain(struct op *op, const struct domain_lifecycle *life)
{
	bool was_removed;
	TRY(domain_was_removed(op, life->accounts, life->name, &was_removed));
	return was_removed ? clear_belongings(op, life) : NULL;
}
