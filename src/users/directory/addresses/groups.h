#pragma once

/* Finds the groups that ACLs can name: aliases and LDAP groups. */

#include "users/directory/account.h"
#include "mail/model/acl.h"

struct group {
	struct account_id id; /* acl_is_group() is true for this id */
	struct slice name;
	bool is_alias;
};

/* `name` is an address, or a name in `domain`. ERR_NOT_FOUND: there is no such group. */
MUST_CHECK struct error *group_find(struct op *op, struct accounts *accounts, struct slice name,
	struct slice domain, struct group *ret_group);

/* Makes groups_of() report the group for its members. Call this function before an ACL names the
 * group. */
MUST_CHECK struct error *group_register(
	struct op *op, struct accounts *accounts, const struct group *group);

/* Lists the registered groups of a user. A change on another node shows within RECENT_NS. */
MUST_CHECK struct error *groups_of(struct op *op, struct accounts *accounts,
	struct account_id account, struct acl_groups *ret_groups);

/* Checks whether the user at this address is a member, directly or through other groups. `name` is
 * as for group_find(), in the user's domain; a group that does not exist has no members. The result
 * is cached like that of groups_of(). */
MUST_CHECK struct error *group_has_member(struct op *op, struct accounts *accounts,
	struct slice name, struct slice address, bool *ret_has);
