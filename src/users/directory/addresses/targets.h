#pragma once

/* Targets as they are stored in aliases, forwards and patterns. A stored target is a normalised
 * local address, or has one of the prefixes below, which no address can have. A target is marked as
 * outside when it is set, so removing a domain never sends its mail to the Internet. */

#include "users/directory/account_private.h"
#include "users/directory/addresses/rewriting.h"

#define ALIAS_TARGETS_MAX 1000

#define OUTSIDE_PREFIX SLICE("outside:")
#define ERROR_PREFIX SLICE("error:")
/* This prefix, followed by the alias's own domain, stands for all users of that domain. Only an
 * alias can have such a target, from feature level 9. */
#define ALL_USERS_PREFIX SLICE("users:@")
/* A user's forward is stored as an alias whose name is this prefix and the user's address. */
#define FORWARD_PREFIX SLICE("forward:")

struct slice join_texts(struct op *op, struct slice first, struct slice second);

MUST_CHECK struct error *target_encode(
	struct op *op, struct accounts *accounts, struct slice text, struct slice *ret_stored);
struct slice target_text(struct slice stored);

static inline bool targets_have_all_users(const struct slice *targets, size_t count)
{
	for (size_t i = 0; i < count; i++)
		if (slice_starts_with(targets[i], ALL_USERS_PREFIX))
			return true;
	return false;
}

/* These functions of aliases.c return stored targets, and include forwards. alias_read() sets
 * `writers` even if it finds no alias, because the record may hold the policy of an LDAP group. */
MUST_CHECK struct error *alias_read(struct op *op, struct accounts *accounts, struct slice name,
	struct alias_info *ret_alias, bool *ret_found);
MUST_CHECK struct error *alias_find(struct op *op, struct accounts *accounts, struct slice name,
	struct slice **ret_targets, size_t *ret_count, bool *ret_found);
MUST_CHECK struct error *alias_decode_targets(
	struct op *op, struct slice bytes, struct slice **ret_targets, size_t *ret_count);
MUST_CHECK struct error *alias_list_stored(struct op *op, struct accounts *accounts,
	struct list_part *part, struct alias_info **ret_aliases, size_t *ret_count);

/* The next four functions are in patterns.c. */
MUST_CHECK struct error *patterns_decode(
	struct op *op, struct slice bytes, struct domain_rewriting *rewriting);
/* The stored target of the first pattern that matches; empty if none does. */
MUST_CHECK struct error *patterns_apply(
	struct op *op, struct slice bytes, struct slice local, struct slice *ret_target);
/* ERR_INVALID while another domain is an alias of this one. */
MUST_CHECK struct error *domain_must_have_no_alias(
	struct op *op, struct accounts *accounts, struct slice domain);
/* Removes the patterns that lead to this address from the domains of the address's tenant. */
MUST_CHECK struct error *patterns_remove_target(
	struct op *op, struct accounts *accounts, struct slice address);

/* resolve_check_loop() fails with ERR_INVALID if mail to `name` would come back to `name`. */
struct loop_check {
	struct slice name;
	const struct slice *targets; /* the proposed targets of `name`; NULL: its present targets */
	size_t count;
	struct slice domain_name; /* the domain whose proposed row is `domain`; may be empty */
	const struct domain *domain;
};
MUST_CHECK struct error *resolve_check_loop(
	struct op *op, struct accounts *accounts, const struct loop_check *check);

/* Checks whether mail that `from` passes to this stored target would reach a mailbox or another
 * server (resolve.c). */
MUST_CHECK struct error *resolve_reaches_anybody(struct op *op, struct accounts *accounts,
	struct slice from, struct slice target, bool *ret_reaches);

/* Checks whether the group leads to this enabled user, not counting forwards (resolve.c). */
MUST_CHECK struct error *resolve_has_member(struct op *op, struct accounts *accounts,
	struct slice group, struct account_id account, bool *ret_has);
