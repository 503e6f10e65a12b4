#pragma once

/* Limits users' forwards to other servers: the number of targets, and no forwarding while the user
 * is disabled. */

#include "base/setting.h"
#include "users/directory/account.h"

struct forward_policy {
	uint64_t outside_targets_max; /* 0: no limit */
};

extern struct forward_policy forward_policy;
extern const struct setting forward_policy_settings[];

/* Counts the targets that are in other domains. The targets are as the caller gives them, not in
 * their stored form. */
MUST_CHECK struct error *forward_count_outside(struct op *op, struct accounts *accounts,
	const struct slice *targets, size_t count, size_t *ret_outside);

/* ERR_INVALID: too many of the targets are in other domains. */
MUST_CHECK struct error *forward_check_targets(
	struct op *op, struct accounts *accounts, const struct slice *targets, size_t count);

/* Fails with ERR_INVALID, and names the target, if a new target in the user's own tenant would
 * deliver to no recipient. */
MUST_CHECK struct error *forward_check_reachable(struct op *op, struct accounts *accounts,
	struct slice user, const struct slice *targets, size_t count);

/* Checks whether the user's forwarding to other servers is suspended because the user is disabled,
 * here or in LDAP. */
MUST_CHECK struct error *forwarding_is_suspended(struct op *op, struct accounts *accounts,
	struct account_id account, struct slice address, bool *ret_is);
