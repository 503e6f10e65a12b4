#pragma once

/* Groups as ACLs name them: aliases and LDAP groups. */

#include "users/directory/account.h"
#include "mail/model/acl.h"

struct group {
	struct account_id id; /* for which acl_is_group() is true */
	struct slice name;
	bool is_alias;
};

/* `name` is an address, or a name in `domain`. ERR_NOT_FOUND: there is no such group. */
MUST_CHECK struct error *group_find(struct op *op, struct accounts *accounts, struct slice name,
	struct slice domain, struct group *ret_group);

/* Makes groups_of() report the group to its members. Call it before an ACL names the group. */
MUST_CHECK struct error *group_register(
	struct op *op, struct accounts *accounts, const struct group *group);

/* The registered groups of a user. A change on another node shows within RECENT_NS. */
MUST_CHECK struct error *groups_of(struct op *op, struct accounts *accounts,
	struct account_id account, struct acl_groups *ret_groups);

/* Is the user at this address a member, also through other groups? `name` is as for group_find, in
 * the user's domain; a group that does not exist has no members. It is cached like groups_of. */
MUST_CHECK struct error *group_has_member(struct op *op, struct accounts *accounts,
	struct slice name, struct slice address, bool *ret_has);
