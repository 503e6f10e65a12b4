#pragma once

/* Targets as they are stored in aliases, forwards and patterns. A stored target is a normalised
 * local address, or has one of the prefixes below, which no address can have. A target is marked as
 * outside when it is set, so removing a domain never sends its mail to the Internet. */

#include "users/directory/account_private.h"
#include "users/directory/addresses/rewriting.h"

#define ALIAS_TARGETS_MAX 1000

#define OUTSIDE_PREFIX SLICE("outside:")
#define ERROR_PREFIX SLICE("error:")
/* With the alias's own domain after it, it stands for all users of that domain. Only an alias can
 * have it, from feature level 9. */
#define ALL_USERS_PREFIX SLICE("users:@")
/* A user's forward is stored as the alias of this name and the user's address. */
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

/* aliases.c: these return stored targets, and include forwards. alias_read() sets `writers` even if
 * it finds no alias, because that may be the policy of an LDAP group. */
MUST_CHECK struct error *alias_read(struct op *op, struct accounts *accounts, struct slice name,
	struct alias_info *ret_alias, bool *ret_found);
MUST_CHECK struct error *alias_find(struct op *op, struct accounts *accounts, struct slice name,
	struct slice **ret_targets, size_t *ret_count, bool *ret_found);
MUST_CHECK struct error *alias_decode_targets(
	struct op *op, struct slice bytes, struct slice **ret_targets, size_t *ret_count);
MUST_CHECK struct error *alias_list_stored(struct op *op, struct accounts *accounts,
	struct list_part *part, struct alias_info **ret_aliases, size_t *ret_count);

/* patterns.c */
MUST_CHECK struct error *patterns_decode(
	struct op *op, struct slice bytes, struct domain_rewriting *rewriting);
/* The stored target of the first pattern that matches; empty if none does. */
MUST_CHECK struct error *patterns_apply(
	struct op *op, struct slice bytes, struct slice local, struct slice *ret_target);
/* ERR_INVALID while another domain is an alias of this one. */
MUST_CHECK struct error *domain_must_have_no_alias(
	struct op *op, struct accounts *accounts, struct slice domain);
/* Removes the patterns of its tenant's domains that lead to this address. */
MUST_CHECK struct error *patterns_remove_target(
	struct op *op, struct accounts *accounts, struct slice address);

/* resolve.c: ERR_INVALID if mail to `name` would come back to it. */
struct loop_check {
	struct slice name;
	const struct slice *targets; /* proposed for it; NULL: what it leads to now */
	size_t count;
	struct slice domain_name; /* whose row is proposed; may be empty */
	const struct domain *domain;
};
MUST_CHECK struct error *resolve_check_loop(
	struct op *op, struct accounts *accounts, const struct loop_check *check);

/* resolve.c: would mail that `from` passes to this stored target reach a mailbox or another server?
 */
MUST_CHECK struct error *resolve_reaches_anybody(struct op *op, struct accounts *accounts,
	struct slice from, struct slice target, bool *ret_reaches);

/* resolve.c: does the group lead to this enabled user, not counting forwards? */
MUST_CHECK struct error *resolve_has_member(struct op *op, struct accounts *accounts,
	struct slice group, struct account_id account, bool *ret_has);
