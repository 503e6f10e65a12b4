/* Takes a user or an alias that is being removed out of aliases, forwards, patterns and ACLs. */

#include "users/directory/addresses/memberships.h"
#include "users/directory/addresses/targets.h"

#include "base/log.h"
#include "storage/engine/reserve.h"
#include "mail/store/folders/acl.h"

static void add_group(
	struct op *op, struct user_references *removed, struct slice group, bool was_last)
{
	size_t count = removed->group_count;
	*ARENA_PUSH(&op->arena, removed->groups, count) = arena_dup(&op->arena, group);
	*ARENA_PUSH(&op->arena, removed->was_last, removed->group_count) = was_last;
}

/* Removes an alias that loses its last target. A group with a policy is emptied instead and keeps
 * only the policy, so that the group is still closed when it gets new members. */
static struct error *end_with_last_target(
	struct op *op, struct accounts *accounts, struct slice name)
{
	struct alias_info alias;
	TRY(alias_get(op, accounts, name, &alias));
	TRY(patterns_remove_target(op, accounts, name));
	if (alias.writers == WRITERS_ANYONE && !alias.forbids_send_as)
		return alias_delete(op, accounts, name);
	TRY(groups_end_shares(op, accounts, name));
	return alias_empty(op, accounts, name);
}

/* An alias is removed only after the aliases that name it, so that a repeated removal still finds
 * those aliases. */
static struct error *leave_groups(struct op *op, struct accounts *accounts,
	const struct user_info *user, struct user_references *removed)
{
	struct memberships all;
	TRY(memberships_find(op, accounts, user, &all));
	for (size_t i = 0; i < all.count; i++) {
		const struct membership *one = &all.items[i];
		struct error *err =
			one->is_sole && !one->is_forward
				? end_with_last_target(op, accounts, one->address)
				: membership_end(op, accounts, one->stored_name, one->target);
		if (err && err->kind != ERR_NOT_FOUND)
			return err;
		if (!err && !one->is_forward)
			add_group(op, removed, one->address, one->is_sole);
		else if (!err)
			*ARENA_PUSH(&op->arena, removed->forwarders, removed->forwarder_count) =
				one->address;
	}
	return NULL;
}

static struct error *leave_acls_of(struct op *op, struct mail_store *store, struct account_id owner,
	struct account_id account, struct user_references *removed)
{
	struct mailbox_list list;
	TRY(mailbox_list(op, store, owner, &list));
	for (size_t i = 0; i < list.count; i++) {
		struct acl acl;
		bool is_named = false;
		if (!acl_decode(&op->arena, list.items[i].acl, &acl))
			return op_fail(op, ERR_CORRUPT, "the ACL of a mailbox cannot be read");
		for (size_t k = 0; k < acl.count; k++) {
			struct acl_change change = {.by = owner,
				.mailbox = list.items[i].id,
				.entry = acl.entries[k],
				.mode = ACL_REMOVE};
			if (!ID_EQUAL(change.entry.account, account))
				continue;
			TRY(mailbox_change_acl(op, store, owner, &change));
			is_named = true;
		}
		removed->acl_count += is_named;
	}
	return NULL;
}

/* Damage in another account must not block a removal permanently, so such a failure is only
 * counted. An outage does fail the removal, because only then can a retry finish the work. */
struct error *acls_remove_grantee(struct op *op, struct mail_store *store,
	struct account_id account, struct user_references *removed)
{
	struct account_id *owners;
	size_t count = 0;
	/* Accounts that share with "anyone" are included, because a negative entry has no index
	 * row, and takes away what "anyone" grants. */
	struct error *failure = mailbox_sharers(
		op, store, (struct acl_user){.account = account}, true, &owners, &count);
	removed->acl_failed += failure != NULL;
	for (size_t i = 0; i < count && !error_is_temporary(failure); i++) {
		struct arena_mark mark = arena_mark(&op->arena);
		struct error *err =
			op_release(op, mark, leave_acls_of(op, store, owners[i], account, removed));
		if (err && err->kind != ERR_NOT_FOUND) {
			removed->acl_failed++;
			failure = err;
		}
	}

	if (!failure || error_is_temporary(failure))
		return failure;
	log_warn(op, "acl-entries-left", FIELD_ID("account", op, account.uuid),
		FIELD_ERROR(op, failure));
	return NULL;
}

struct error *user_remove_references(struct op *op, struct accounts *accounts, struct slice address,
	struct account_id account, struct user_references *ret_removed)
{
	USE_DISK_RESERVE(op);
	struct address parsed;
	*ret_removed = (struct user_references){0};
	TRY(address_normalise(op, accounts, address, &parsed));
	TRY(leave_groups(op, accounts, &(struct user_info){parsed.text, account}, ret_removed));
	TRY(patterns_remove_target(op, accounts, parsed.text));
	return acls_remove_grantee(op, accounts->store, account, ret_removed);
}

struct error *alias_remove(struct op *op, struct accounts *accounts, struct slice address,
	struct user_references *ret_removed)
{
	struct address parsed;
	struct user user;
	enum alias_state state;
	*ret_removed = (struct user_references){0};
	TRY(address_normalise(op, accounts, address, &parsed));
	TRY(alias_find_state(op, accounts, parsed.text, &state));
	TRY(user_read(op, accounts, parsed.text, &user));
	/* During a rename the address is still a user's, and the references to it must stay. */
	if ((state == ALIAS_LIVE || state == ALIAS_EMPTIED) && user.state == RECORD_DELETED) {
		TRY(leave_groups(op, accounts, &(struct user_info){parsed.text}, ret_removed));
		TRY(patterns_remove_target(op, accounts, parsed.text));
	}
	return state == ALIAS_EMPTIED ? alias_end_emptied(op, accounts, parsed.text)
				      : alias_delete(op, accounts, parsed.text);
}

struct error *alias_remove_if_emptied(struct op *op, struct accounts *accounts, struct slice name)
{
	enum alias_state state;
	TRY(alias_find_state(op, accounts, name, &state));
	return state == ALIAS_EMPTIED
		       ? alias_remove(op, accounts, name, &(struct user_references){0})
		       : NULL;
}
