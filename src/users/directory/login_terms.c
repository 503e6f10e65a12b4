/* Implements login_terms.h, except for user_replace_password(), which is in users.c. */

#include "users/directory/login_terms.h"

#include "storage/schema/feature_level.h"
#include "users/directory/addresses/targets.h"
#include "users/directory/ldap/ldap_search.h"
#include "users/directory/tenants/tenants.h"

struct error *domain_owned_since(
	struct op *op, struct accounts *accounts, struct slice domain, uint32_t *ret_revision)
{
	struct domain row;
	TRY(domain_must_exist(op, accounts, domain, &row));
	*ret_revision = row.owned_since;
	return NULL;
}

struct error *domain_requires_two_step(
	struct op *op, struct accounts *accounts, struct slice name, bool *ret_does)
{
	struct domain row = {0};
	if (domain_of_name(name).len)
		TRY(domain_read_cached(op, accounts, domain_of_name(name), &row));
	*ret_does = row.state == RECORD_LIVE && row.requires_two_step;
	return NULL;
}

static struct error *set_requirement(struct op *op, void *row, bool found, void *context)
{
	struct domain *domain = row;
	if (!found || domain->state != RECORD_LIVE)
		return op_fail(op, ERR_NOT_FOUND, "no such domain");
	domain->requires_two_step = *(const bool *)context;
	return NULL;
}

struct error *domain_require_two_step(
	struct op *op, struct accounts *accounts, struct slice domain, bool requires_it)
{
	if (requires_it && !features_allow(FEATURE_LEVEL_9))
		return op_fail(op, ERR_INVALID, "this requires feature level 9; upgrade all nodes");
	TRY(domain_normalise(op, domain, &domain));
	return domain_change(
		op, accounts, domain, set_requirement, &requires_it, &(struct domain){0});
}

struct error *address_is_unclaimed(
	struct op *op, struct accounts *accounts, const struct address *address, bool *ret_is)
{
	struct domain domain;
	struct resolve_step *steps;
	enum alias_state alias;
	size_t count;
	bool had_user;
	*ret_is = false;
	TRY(domain_read_cached(op, accounts, address->domain, &domain));
	if (domain.state != RECORD_LIVE || domain.is_elsewhere ||
		ldap_base_of(accounts, address->domain))
		return NULL;

	/* The records of removed users and aliases stay, so they show whether the address was ever
	 * used. */
	TRY(record_read(op, accounts, &user_table, address->text, &(struct user){0},
		&(struct slice){0}, &had_user));
	TRY(alias_find_state(op, accounts, address->text, &alias));
	TRY(account_explain(op, accounts, address->text, &steps, &count));
	*ret_is = !had_user && alias == ALIAS_NEVER_SET && count &&
		  (strcmp(steps->rule, "unknown") == 0 || strcmp(steps->rule, "catch-all") == 0);
	return NULL;
}
