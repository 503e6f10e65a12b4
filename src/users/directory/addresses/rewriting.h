#pragma once

/* Administration of recipient rewriting: group members, forwards, domain aliases and patterns. A
 * target is an address, or "error:" and a 5xx reply. A change that would create a loop is refused
 * with ERR_INVALID. */

#include "users/directory/account.h"

/* Each of these edits is one compare-and-set, so concurrent edits are all kept. Adding a member
 * creates a missing alias, and removing the last member empties the alias, as alias_empty()
 * does. */
MUST_CHECK struct error *alias_add_member(
	struct op *op, struct accounts *accounts, struct slice address, struct slice target);
/* Like alias_add_member(), but also marks the alias as a group. */
MUST_CHECK struct error *alias_add_group_member(
	struct op *op, struct accounts *accounts, struct slice address, struct slice target);
MUST_CHECK struct error *alias_remove_member(
	struct op *op, struct accounts *accounts, struct slice address, struct slice target);

/* NULL leaves a value as it is. */
struct group_policy {
	const enum group_writers *writers;
	const bool *forbids_send_as;
};

/* Both functions also take the address of an LDAP group. alias_get_policy() sets only the policy
 * fields of *ret_group. */
MUST_CHECK struct error *alias_get_policy(struct op *op, struct accounts *accounts,
	struct slice address, struct alias_info *ret_group);
MUST_CHECK struct error *alias_set_policy(
	struct op *op, struct accounts *accounts, struct slice address, struct group_policy policy);

/* A user keeps a copy if the user's own address is among the targets. */
MUST_CHECK struct error *forward_set(struct op *op, struct accounts *accounts, struct slice user,
	const struct slice *targets, size_t count);
MUST_CHECK struct error *forward_get(struct op *op, struct accounts *accounts, struct slice user,
	struct alias_info *ret_forward);
MUST_CHECK struct error *forward_list(struct op *op, struct accounts *accounts,
	struct list_part *part, struct alias_info **ret_forwards, size_t *ret_count);
MUST_CHECK struct error *forward_delete(
	struct op *op, struct accounts *accounts, struct slice user);

struct address_pattern {
	struct slice expression; /* PCRE2, for the whole local part */
	struct slice target;     /* its local part may contain $1 to $9 */
};

struct domain_rewriting {
	struct slice alias_of; /* empty: none */
	struct address_pattern *patterns;
	size_t pattern_count;
};

MUST_CHECK struct error *domain_get_rewriting(struct op *op, struct accounts *accounts,
	struct slice domain, struct domain_rewriting *ret_rewriting);
/* An empty target removes the domain alias. */
MUST_CHECK struct error *domain_set_alias(
	struct op *op, struct accounts *accounts, struct slice domain, struct slice target);
/* Appends the pattern, or replaces its target. An empty target removes the pattern. */
MUST_CHECK struct error *domain_set_pattern(struct op *op, struct accounts *accounts,
	struct slice domain, struct address_pattern pattern);

struct resolve_step {
	struct slice address;
	const char *rule;    /* "user", "alias", "forward", "pattern", "catch-all", ... */
	struct slice result; /* the next address or the reply; may be empty */
};

/* Lists the steps that account_resolve() takes, even if they reach no recipient. */
MUST_CHECK struct error *account_explain(struct op *op, struct accounts *accounts,
	struct slice recipient, struct resolve_step **ret_steps, size_t *ret_count);
