#pragma once

/* Tenants: named sets of domains whose owners do not know each other. The domains without a tenant
 * are the operator's, who counts as the tenant with the empty name. Any thread.
 *
 * A `name` is an address or a domain. Its tenant is cached for RECENT_NS. A suspension is never
 * cached, so it applies at once on every node. */

#include "base/domain_set.h"
#include "storage/schema/directory.h"
#include "users/directory/account.h"
#include "storage/schema/tenant_ref.h"

/* ---- Who belongs to whom ---- */

/* Empty also for a name that is not ours. */
MUST_CHECK struct error *tenant_of(
	struct op *op, struct accounts *accounts, struct slice name, struct slice *ret_tenant);
/* The tenant's key in the pools of base/fair_share.h. If it cannot be read, the work counts as the
 * operator's, because sharing must not stop mail or logins. */
uint64_t tenant_share_key(struct op *op, struct accounts *accounts, struct slice name);
/* The cached record of the tenant of `name`, without its domains. Zeroed if there is none. */
MUST_CHECK struct error *tenant_terms_of(
	struct op *op, struct accounts *accounts, struct slice name, struct tenant *ret_row);
/* What a record stores about the present owner of `name`. It is zeroed for a name that is not ours.
 */
MUST_CHECK struct error *tenant_ref_of(
	struct op *op, struct accounts *accounts, struct slice name, struct tenant_ref *ret_ref);
/* Whether `address` is a user's, and has been that user's since `since_us`. False for an alias,
 * because nothing records where it used to lead. */
MUST_CHECK struct error *user_has_had_address(struct op *op, struct accounts *accounts,
	struct slice address, uint64_t since_us, bool *ret_has);
/* Whether the tenant that a record names is suspended. Without an id, `name` decides. */
MUST_CHECK struct error *tenant_ref_is_suspended(struct op *op, struct accounts *accounts,
	struct tenant_ref ref, struct slice name, bool *ret_is);
/* Sets the recipient's and the target's tenant. `recipient` is empty if it is on another server.
 * The names of a domain that is hosted elsewhere so count only for mail that arrives here. */
MUST_CHECK struct error *tenants_of_delivery(struct op *op, struct accounts *accounts,
	struct slice recipient, const struct delivery_target *target, struct mail_tenants *tenants);
MUST_CHECK struct error *tenants_differ(struct op *op, struct accounts *accounts, struct slice name,
	struct slice other, bool *ret_differ);
/* The same without the cache, for a decision that lasts as long as a session. */
MUST_CHECK struct error *tenants_differ_now(struct op *op, struct accounts *accounts,
	struct slice name, struct slice other, bool *ret_differ);
/* An account that is gone belongs with nobody. */
MUST_CHECK struct error *tenants_of_accounts_differ(struct op *op, struct accounts *accounts,
	struct account_id account, struct account_id other, bool *ret_differ);
MUST_CHECK struct error *tenant_is_suspended(
	struct op *op, struct accounts *accounts, struct slice name, bool *ret_is);
/* Restricts a listing to the tenant of `name`. */
MUST_CHECK struct error *tenant_confine(
	struct op *op, struct accounts *accounts, struct slice name, struct list_part *part);
/* Adds the addresses by which mail to `recipient` leaves the tenant to *inout_count. An address of
 * another tenant counts once, like an address on another server, even if it is a group. */
MUST_CHECK struct error *tenant_count_outside(struct op *op, struct accounts *accounts,
	struct slice tenant, struct slice recipient, const struct delivery_target *targets,
	size_t count, uint64_t *inout_count);
/* ERR_LIMIT if the tenant has no room for so many more users. */
MUST_CHECK struct error *tenant_check_room(
	struct op *op, struct accounts *accounts, struct slice tenant, uint64_t more);

MUST_CHECK struct error *domain_is_elsewhere(
	struct op *op, struct accounts *accounts, struct slice name, bool *ret_is);

/* For struct inbound_mail, whose context is the accounts. */
MUST_CHECK struct error *domain_is_hosted_here(
	struct op *op, void *accounts, struct slice domain, bool *ret_is);

/* ---- Administration ---- */

/* The record as it is stored, which may list too many domains. ERR_NOT_FOUND. */
MUST_CHECK struct error *tenant_read(
	struct op *op, struct accounts *accounts, struct slice tenant, struct tenant *ret_row);
/* The same with exactly its domains, as a set that is never the empty text. */
MUST_CHECK struct error *tenant_get(
	struct op *op, struct accounts *accounts, struct slice tenant, struct tenant *ret_row);
MUST_CHECK struct error *tenant_list(struct op *op, struct accounts *accounts,
	struct list_part *part, struct slice **ret_tenants, size_t *ret_count);
/* Counts the listed users of each of these sets of domains, in one pass. */
MUST_CHECK struct error *tenant_count_users(struct op *op, struct accounts *accounts,
	const struct slice *sets, size_t count, uint64_t *ret_users);

/* Succeeds also if the tenant exists. */
MUST_CHECK struct error *tenant_create(
	struct op *op, struct accounts *accounts, struct slice tenant);
/* ERR_INVALID while it has domains. Repeating it finishes it, even if that ends in ERR_NOT_FOUND.
 */
MUST_CHECK struct error *tenant_delete(
	struct op *op, struct accounts *accounts, struct slice tenant);
/* The domain is normalised. ERR_EXISTS: it is another tenant's. */
MUST_CHECK struct error *tenant_add_domain(
	struct op *op, struct accounts *accounts, struct slice tenant, struct slice domain);
/* ERR_INVALID during a suspension, because the domain's held mail would then be sent. */
MUST_CHECK struct error *domain_may_leave_tenant(
	struct op *op, struct accounts *accounts, struct slice domain);
MUST_CHECK struct error *tenant_release_domain(
	struct op *op, struct accounts *accounts, struct slice tenant, struct slice domain);

/* NULL leaves a value as it is. */
struct tenant_terms {
	const uint64_t *max_users, *daily_recipients;
	const bool *is_suspended;
	const uint64_t *cap_bytes, *cap_count;
	const struct slice *route;
};
MUST_CHECK struct error *tenant_set_terms(
	struct op *op, struct accounts *accounts, struct slice tenant, struct tenant_terms terms);

/* Lets a user of the tenant sign in to the console for it, or ends that. The right belongs to the
 * account, and holds only while the user's domain is the tenant's. */
MUST_CHECK struct error *tenant_set_administrator(struct op *op, struct accounts *accounts,
	struct slice tenant, const struct user_info *user, bool is_one);
bool tenant_has_administrator(const struct tenant *row, struct account_id account);
/* The addresses of those who have the right now. `row` is from tenant_get. */
MUST_CHECK struct error *tenant_administrators(struct op *op, struct accounts *accounts,
	const struct tenant *row, struct slice **ret_addresses, size_t *ret_count);

MUST_CHECK struct error *domain_set_elsewhere(
	struct op *op, struct accounts *accounts, struct slice domain, bool is_elsewhere);

/* What this node's last DNS check has found wrong with a tenant's domain; empty: nothing. */
void tenant_note_dns_problem(struct accounts *accounts, struct slice domain, struct slice text);
struct slice tenant_dns_problem(struct op *op, struct accounts *accounts, struct slice domain);

/* Is the domain one that another tenant than this has released? */
MUST_CHECK struct error *domain_was_another_tenants(struct op *op, struct accounts *accounts,
	struct slice tenant, struct slice domain, bool *ret_was);
