#pragma once

/* A tenant is a named set of domains; the owners of different tenants do not know each other. The
 * domains without a tenant belong to the operator, who counts as the tenant with the empty name.
 * Any thread.
 *
 * A `name` is an address or a domain. The tenant of a name is cached for RECENT_NS. A suspension is
 * never cached, so it applies at once on every node. */

#include "base/domain_set.h"
#include "storage/schema/directory.h"
#include "users/directory/account.h"
#include "storage/schema/tenant_ref.h"

/* ---- Who belongs to whom ---- */

/* The result is empty for the operator's names, and for a name that is not ours. */
MUST_CHECK struct error *tenant_of(
	struct op *op, struct accounts *accounts, struct slice name, struct slice *ret_tenant);
/* Returns the tenant's key in the pools of base/fair_share.h. If the tenant cannot be read, the
 * work counts as the operator's, because fair sharing must not stop mail or logins. */
uint64_t tenant_share_key(struct op *op, struct accounts *accounts, struct slice name);
/* Returns the cached record of the tenant of `name`, without its domains. The record is zeroed if
 * `name` has no tenant. */
MUST_CHECK struct error *tenant_terms_of(
	struct op *op, struct accounts *accounts, struct slice name, struct tenant *ret_row);
/* Returns the reference with which a record names the present tenant of `name`. The reference is
 * zeroed for a name that is not ours. */
MUST_CHECK struct error *tenant_ref_of(
	struct op *op, struct accounts *accounts, struct slice name, struct tenant_ref *ret_ref);
/* Checks whether `address` is a user's, and has been that user's since `since_us`. The result is
 * false for an alias, because nothing records where an alias used to lead. */
MUST_CHECK struct error *user_has_had_address(struct op *op, struct accounts *accounts,
	struct slice address, uint64_t since_us, bool *ret_has);

/* Returns the time at which the domain of this address was created or last changed hands, or 0 if
 * the domain is not ours. */
MUST_CHECK struct error *domain_acquired_at(
	struct op *op, struct accounts *accounts, struct slice name, uint64_t *ret_us);
/* Checks whether the tenant that `ref` names is suspended. If `ref` has no id, the tenant of `name`
 * counts. */
MUST_CHECK struct error *tenant_ref_is_suspended(struct op *op, struct accounts *accounts,
	struct tenant_ref ref, struct slice name, bool *ret_is);
/* Sets the recipient's and the target's tenant. `recipient` is empty if the recipient is on another
 * server. So an address in a domain that is hosted elsewhere counts as its tenant's only for mail
 * that arrives here. */
MUST_CHECK struct error *tenants_of_delivery(struct op *op, struct accounts *accounts,
	struct slice recipient, const struct delivery_target *target, struct mail_tenants *tenants);
MUST_CHECK struct error *tenants_differ(struct op *op, struct accounts *accounts, struct slice name,
	struct slice other, bool *ret_differ);
/* Like tenants_differ(), but bypasses the cache, for a decision that lasts as long as a session. */
MUST_CHECK struct error *tenants_differ_now(struct op *op, struct accounts *accounts,
	struct slice name, struct slice other, bool *ret_differ);
/* A removed account counts as differing from every other account. */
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
/* ERR_LIMIT: adding `more` users would exceed the tenant's limit. */
MUST_CHECK struct error *tenant_check_room(
	struct op *op, struct accounts *accounts, struct slice tenant, uint64_t more);

MUST_CHECK struct error *domain_is_elsewhere(
	struct op *op, struct accounts *accounts, struct slice name, bool *ret_is);

/* This is a callback for struct inbound_mail; its context is the struct accounts. */
MUST_CHECK struct error *domain_is_hosted_here(
	struct op *op, void *accounts, struct slice domain, bool *ret_is);

/* ---- Administration ---- */

/* Reads the record as it is stored, which may list too many domains. ERR_NOT_FOUND: there is no
 * such tenant. */
MUST_CHECK struct error *tenant_read(
	struct op *op, struct accounts *accounts, struct slice tenant, struct tenant *ret_row);
/* Like tenant_read(), but the record lists exactly the tenant's domains. A tenant without domains
 * has one space there, because the empty text means "no restriction" (base/domain_set.h). */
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
/* Deletes a tenant. ERR_INVALID: the tenant still has domains. Repeating an interrupted call
 * finishes the deletion, even if the repetition returns ERR_NOT_FOUND. */
MUST_CHECK struct error *tenant_delete(
	struct op *op, struct accounts *accounts, struct slice tenant);
/* `domain` is normalised. ERR_EXISTS: the domain belongs to another tenant. */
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

/* Grants or revokes a user's right to log in to the console as the tenant's administrator. The
 * right belongs to the account, and holds only while the user's domain is the tenant's. */
MUST_CHECK struct error *tenant_set_administrator(struct op *op, struct accounts *accounts,
	struct slice tenant, const struct user_info *user, bool is_one);
bool tenant_has_administrator(const struct tenant *row, struct account_id account);
/* Lists the addresses of the tenant's present administrators. `row` is from tenant_get(). */
MUST_CHECK struct error *tenant_administrators(struct op *op, struct accounts *accounts,
	const struct tenant *row, struct slice **ret_addresses, size_t *ret_count);

MUST_CHECK struct error *domain_set_elsewhere(
	struct op *op, struct accounts *accounts, struct slice domain, bool is_elsewhere);

/* These two functions store and return the problem that this node's last DNS check found in a
 * tenant's domain. An empty text means no problem. */
void tenant_note_dns_problem(struct accounts *accounts, struct slice domain, struct slice text);
struct slice tenant_dns_problem(struct op *op, struct accounts *accounts, struct slice domain);

/* Checks whether a tenant other than `tenant` has released the domain. */
MUST_CHECK struct error *domain_was_another_tenants(struct op *op, struct accounts *accounts,
	struct slice tenant, struct slice domain, bool *ret_was);
