/* Declares accounts.max_outside_forwards, and checks the targets of users' forwards. */

#include "users/directory/addresses/forward_policy.h"

#include "users/directory/addresses/targets.h"
#include "users/directory/tenants/tenants.h"

struct forward_policy forward_policy;

/* clang-format off */
const struct setting forward_policy_settings[] = {
	{"accounts.max_outside_forwards", SETTING_NUMBER, &forward_policy.outside_targets_max, .default_value = "10", .max = 1000, .reloadable = true,
		.help = "Maximum addresses in other domains that one user's forward can be set to. 0: no limit."},
	{},
};
/* clang-format on */

struct error *forward_count_outside(struct op *op, struct accounts *accounts,
	const struct slice *targets, size_t count, size_t *ret_outside)
{
	*ret_outside = 0;
	for (size_t i = 0; i < count; i++) {
		struct slice stored;
		TRY(target_encode(op, accounts, targets[i], &stored));
		*ret_outside += slice_starts_with(stored, OUTSIDE_PREFIX);
	}
	return NULL;
}

struct error *forward_check_targets(
	struct op *op, struct accounts *accounts, const struct slice *targets, size_t count)
{
	uint64_t limit = forward_policy.outside_targets_max;
	size_t outside = 0;
	if (limit && count > limit)
		TRY(forward_count_outside(op, accounts, targets, count, &outside));
	if (outside > limit)
		return op_fail(op, ERR_INVALID,
			"a forward may have at most %llu addresses in other domains "
			"(accounts.max_outside_forwards), and this one has %zu",
			(unsigned long long)limit, outside);
	return NULL;
}

static bool has_target(const struct alias_info *forward, struct slice target)
{
	for (size_t i = 0; i < forward->target_count; i++)
		if (slice_equal(forward->targets[i], target))
			return true;
	return false;
}

struct error *forward_check_reachable(struct op *op, struct accounts *accounts, struct slice user,
	const struct slice *targets, size_t count)
{
	struct user_info owner;
	struct alias_info present = {0};
	TRY(user_get(op, accounts, user, &owner));
	struct error *err = forward_get(op, accounts, user, &present);
	if (err && err->kind != ERR_NOT_FOUND)
		return err;
	for (size_t i = 0; i < count; i++) {
		struct slice stored;
		bool is_foreign, reaches;
		TRY(target_encode(op, accounts, targets[i], &stored));
		if (slice_starts_with(stored, OUTSIDE_PREFIX) ||
			slice_starts_with(stored, ERROR_PREFIX) || has_target(&present, stored))
			continue;
		TRY(tenants_differ(op, accounts, owner.address, stored, &is_foreign));
		if (is_foreign)
			continue;
		TRY(resolve_reaches_anybody(op, accounts, owner.address, stored, &reaches));
		if (!reaches)
			return op_fail(op, ERR_INVALID,
				"mail to " SLICE_FMT " reaches nobody; check the address",
				SLICE_ARG(stored));
	}
	return NULL;
}

struct error *forwarding_is_suspended(struct op *op, struct accounts *accounts,
	struct account_id account, struct slice address, bool *ret_is)
{
	bool may_send = true;
	TRY(resolve_has_member(op, accounts, address, account, &may_send));
	*ret_is = !may_send;
	return NULL;
}
