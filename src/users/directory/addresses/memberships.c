/* Finds what leads to a user by examining aliases and forwards, through the target index if it is
 * complete. */

#include "users/directory/addresses/memberships.h"

#include <stdlib.h>

#include "users/directory/account_private.h"
#include "users/directory/addresses/leavers.h"
#include "users/directory/addresses/own_address.h"
#include "users/directory/addresses/rewriting.h"
#include "users/directory/addresses/target_index.h"
#include "users/directory/addresses/targets.h"
#include "users/directory/tenants/tenants.h"

#define PAGE 1000

struct finding {
	struct arena *kept;
	struct accounts *accounts;
	const struct user_info *user;
	struct memberships sole, shared;
};

static struct slice local_part(struct slice address)
{
	return slice_range(address, 0, slice_find_char(address, '@'));
}

/* Is the address the user's own, or an alias that leads only to the user? If not, *ret_is_alike
 * says whether it differs from one of those only in its domain. */
static bool is_known(const struct finding *f, struct slice address, bool *ret_is_alike)
{
	*ret_is_alike = false;
	for (size_t i = 0; i <= f->sole.count; i++) {
		struct slice known = i ? f->sole.items[i - 1].address : f->user->address;
		if (slice_equal_nocase(known, address))
			return true;
		*ret_is_alike |= slice_equal_nocase(local_part(known), local_part(address));
	}
	return false;
}

static struct error *is_other_spelling(
	struct op *op, const struct finding *f, struct slice target, bool *ret_is)
{
	if (!ID_IS_NIL(f->user->account))
		return account_owns_address(op, f->accounts, f->user->account, target, ret_is);
	TRY(address_follow_spelling(op, f->accounts, target, &target));
	*ret_is = is_known(f, target, &(bool){false});
	return NULL;
}

static struct error *examine(struct op *op, struct finding *f, const struct alias_info *alias)
{
	bool is_forward = slice_starts_with(alias->address, FORWARD_PREFIX), is_alike;
	size_t skipped = is_forward ? FORWARD_PREFIX.len : 0, before = f->shared.count;
	if (is_known(f, slice_from(alias->address, skipped), &is_alike))
		return NULL;
	for (size_t i = 0; i < alias->target_count; i++) {
		struct slice target = target_text(alias->targets[i]);
		bool is_own = is_known(f, target, &is_alike);
		/* The target's domain may be an alias of the user's domain. */
		if (!is_own && is_alike)
			TRY(is_other_spelling(op, f, target, &is_own));
		if (!is_own)
			continue;
		struct slice name = arena_dup(f->kept, alias->address);
		const struct membership one = {slice_from(name, skipped), is_forward, false, name,
			arena_dup(f->kept, target)};
		*ARENA_PUSH(f->kept, f->shared.items, f->shared.count) = one;
	}
	if (alias->target_count && f->shared.count - before == alias->target_count) {
		for (size_t i = before; i < f->shared.count; i++)
			f->shared.items[i].is_sole = true;
		/* An alias that leads only to the user counts as another address of that user. A
		 * user who forwards does not, and remains a separate member of groups. */
		if (!is_forward)
			*ARENA_PUSH(f->kept, f->sole.items, f->sole.count) =
				f->shared.items[before];
	}
	return NULL;
}

static struct error *examine_all(struct op *op, struct finding *f)
{
	struct list_part part = {.limit = PAGE};
	f->shared = (struct memberships){0};
	TRY(tenant_confine(op, f->accounts, f->user->address, &part));
	do {
		AUTO_OP(page, op->name);
		struct alias_info *aliases;
		size_t count;
		page.deadline_ns = op->deadline_ns;
		struct error *err = alias_list_stored(&page, f->accounts, &part, &aliases, &count);
		for (size_t i = 0; !err && i < count; i++)
			err = examine(&page, f, &aliases[i]);
		TRY(op_error_copy(op, err));
		part.after = arena_dup(f->kept, part.last);
	} while (part.has_more);
	return NULL;
}

static int compare_addresses(const void *left, const void *right)
{
	return slice_compare(((const struct alias_info *)left)->address,
		((const struct alias_info *)right)->address);
}

/* Does what examine_all() does, for the aliases that the index names for the known addresses. */
static struct error *examine_indexed(struct op *op, struct finding *f)
{
	struct alias_info *all = NULL;
	size_t total = 0;
	for (size_t i = 0; i <= f->sole.count; i++) {
		struct alias_info *aliases;
		size_t count;
		TRY(target_index_find(op, f->accounts,
			i ? f->sole.items[i - 1].address : f->user->address, &aliases, &count));
		for (size_t k = 0; k < count; k++)
			*ARENA_PUSH(&op->arena, all, total) = aliases[k];
	}
	if (total)
		qsort(all, total, sizeof(*all), compare_addresses);
	f->shared = (struct memberships){0};
	for (size_t i = 0; i < total; i++)
		if (!i || compare_addresses(&all[i - 1], &all[i]))
			TRY(examine(op, f, &all[i]));
	return NULL;
}

struct error *memberships_find(struct op *op, struct accounts *accounts,
	const struct user_info *user, struct memberships *ret_memberships)
{
	struct finding f = {&op->arena, accounts, user};
	size_t known;
	bool has_index;
	TRY(target_index_is_complete(op, accounts, &has_index));
	/* The passes repeat, because a group may name the user by an alias that a pass finds only
	 * later. */
	do {
		known = f.sole.count;
		TRY((has_index ? examine_indexed : examine_all)(op, &f));
	} while (f.sole.count > known);
	for (size_t i = f.sole.count; i-- > 0;)
		*ARENA_PUSH(f.kept, f.shared.items, f.shared.count) = f.sole.items[i];
	*ret_memberships = f.shared;
	return NULL;
}

struct error *membership_end(
	struct op *op, struct accounts *accounts, struct slice stored_name, struct slice target)
{
	bool was_last;
	return alias_remove_target(op, accounts, stored_name, target, &was_last);
}

static struct error *has_staying_target(struct op *op, struct accounts *accounts,
	struct slice stored_name, struct slice address, bool *ret_has)
{
	struct alias_info alias = {0};
	bool found;
	*ret_has = false;
	TRY(alias_read(op, accounts, stored_name, &alias, &found));
	for (size_t i = 0; i < alias.target_count && !*ret_has; i++) {
		struct slice named;
		bool has_left;
		TRY(address_follow_spelling(op, accounts, alias.targets[i], &named));
		TRY(address_names_leaver(op, accounts, named, &has_left));
		*ret_has = !has_left && !slice_equal(named, address);
	}
	return NULL;
}

struct error *membership_is_skipped(struct op *op, struct accounts *accounts,
	const struct membership *membership, struct slice address, bool *ret_is)
{
	struct slice named;
	bool needs_others = true;
	TRY(address_follow_spelling(op, accounts, membership->target, &named));
	*ret_is = slice_equal(named, address);
	if (*ret_is && membership->is_forward)
		TRY(address_names_leaver(op, accounts, membership->address, &needs_others));
	return *ret_is && needs_others
		       ? has_staying_target(op, accounts, membership->stored_name, address, ret_is)
		       : NULL;
}
