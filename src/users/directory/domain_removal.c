/* The directory's part of removing a domain. jobs/lifecycle/domain.c takes the steps in order. */

#include "users/directory/domain_removal.h"

#include "base/clock.h"
#include "users/directory/addresses/targets.h"
#include "users/directory/tenants/tenants.h"

/* Fails if the listed name has a user. An interrupted request may have left a name without a record
 * in the listing. */
static struct error *refuse_user(
	struct op *op, struct accounts *accounts, struct slice name, void *context, bool *ret_taken)
{
	struct user user;
	TRY(user_read(op, accounts, name, &user));
	return user.state == RECORD_DELETED
		       ? NULL
		       : op_fail(op, ERR_INVALID, "the domain still has users");
}

static struct error *refuse_alias(
	struct op *op, struct accounts *accounts, struct slice name, void *context, bool *ret_taken)
{
	struct alias alias;
	struct slice encoded;
	bool found;
	TRY(record_read(op, accounts, &alias_table, name, &alias, &encoded, &found));
	return found && alias.state != RECORD_DELETED
		       ? op_fail(op, ERR_INVALID, "the domain still has aliases")
		       : NULL;
}

static struct error *must_be_empty(struct op *op, struct accounts *accounts, struct slice domain)
{
	struct list_part users = {.domain = domain, .limit = 1}, aliases = users;
	TRY(directory_each(op, accounts, DIRECTORY_USER, &users, refuse_user, NULL));
	return directory_each(op, accounts, DIRECTORY_ALIAS, &aliases, refuse_alias, NULL);
}

static struct error *close_domain(struct op *op, void *row, bool found, void *context)
{
	struct domain *domain = row;
	if (!found || domain->state != RECORD_LIVE)
		return op_fail(op, ERR_NOT_FOUND, "no such domain");

	domain->is_leaving = true;
	return NULL;
}

static struct error *reopen_domain(struct op *op, void *row, bool found, void *context)
{
	struct domain *domain = row;
	domain->is_leaving = false;
	return NULL;
}

struct error *domain_begin_removal(struct op *op, struct accounts *accounts, struct slice domain)
{
	struct domain row;
	TRY(domain_must_exist(op, accounts, domain, &row));
	if (!row.is_leaving)
		TRY(must_be_empty(op, accounts, domain));
	TRY(domain_must_have_no_alias(op, accounts, domain));
	TRY(domain_may_leave_tenant(op, accounts, domain));
	TRY(domain_change(op, accounts, domain, close_domain, NULL, &row));

	/* A user or an alias may have been added before the domain was closed. */
	struct error *err = must_be_empty(op, accounts, domain);
	if (err && err->kind == ERR_INVALID)
		TRY(domain_change(op, accounts, domain, reopen_domain, NULL, &row));
	return err;
}

static struct error *delete_domain(struct op *op, void *row, bool found, void *context)
{
	struct domain *domain = row;
	if (domain->state == RECORD_LIVE && !domain->is_leaving)
		return op_fail(op, ERR_INVALID, "another request has kept or added the domain");
	domain->state = RECORD_DELETED;
	domain->is_leaving = false;
	return NULL;
}

static struct error *end_emptied_alias(
	struct op *op, struct accounts *accounts, struct slice name, void *context, bool *ret_taken)
{
	return alias_remove_if_emptied(op, accounts, name);
}

struct error *domain_end_removal(struct op *op, struct accounts *accounts, struct slice domain)
{
	struct domain row;
	TRY(directory_each(op, accounts, DIRECTORY_ALIAS,
		&(struct list_part){.domain = domain, .limit = 1}, end_emptied_alias, NULL));
	const uint64_t before_us = clock_realtime_us();
	TRY(domain_change(op, accounts, domain, delete_domain, NULL, &row));

	/* The tenant's list and the directory's listing are cleaned up last, because their readers
	 * skip a name whose record is deleted. */
	if (row.tenant.len)
		TRY(tenant_release_domain(op, accounts, row.tenant, domain));
	return directory_unlist_name(op, accounts, DIRECTORY_DOMAIN, domain, before_us);
}

struct error *domain_was_removed(
	struct op *op, struct accounts *accounts, struct slice domain, bool *ret_was)
{
	struct domain row;
	struct slice encoded;
	TRY(record_read(op, accounts, &domain_table, domain, &row, &encoded, ret_was));
	*ret_was &= row.state == RECORD_DELETED;
	return NULL;
}
