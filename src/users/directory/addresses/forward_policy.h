#pragma once

/* What users may forward to other servers: how many targets, and nothing once they are disabled. */

#include "base/setting.h"
#include "users/directory/account.h"

struct forward_policy {
	uint64_t outside_targets_max; /* 0: no limit */
};

extern struct forward_policy forward_policy;
extern const struct setting forward_policy_settings[];
extern const size_t forward_policy_setting_count;

/* How many of these targets, as a caller gives them, are in other domains. */
MUST_CHECK struct error *forward_count_outside(struct op *op, struct accounts *accounts,
	const struct slice *targets, size_t count, size_t *ret_outside);

/* ERR_INVALID: too many of them are. */
MUST_CHECK struct error *forward_check_targets(
	struct op *op, struct accounts *accounts, const struct slice *targets, size_t count);

/* ERR_INVALID names a new target in the user's own tenant at which mail would reach nobody. */
MUST_CHECK struct error *forward_check_reachable(struct op *op, struct accounts *accounts,
	struct slice user, const struct slice *targets, size_t count);

/* Is the user disabled, here or in LDAP, and does that stop their mail to other servers? */
MUST_CHECK struct error *forwarding_is_suspended(struct op *op, struct accounts *accounts,
	struct account_id account, struct slice address, bool *ret_is);
