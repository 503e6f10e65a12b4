#pragma once

/* Types and functions that the files of users/directory share. */

#include "users/directory/accounts.h"
#include "users/directory/addresses/inbound_route.h"
#include "users/directory/recent.h"
#include "users/directory/rename.h"
#include "users/directory/moving/residence.h"
#include "base/hash_map.h"
#include "base/sync.h"
#include "storage/schema/directory.h"

enum record_state { RECORD_LIVE = 0, RECORD_DELETED = 1, USER_DISABLED = 2, USER_LEAVING = 3 };

struct accounts {
	struct mail_store *store;
	struct engine *engine;
	struct recent quotas;        /* account_id -> struct quota_limits */
	struct recent domains;       /* name -> encoded struct domain, for live domains */
	struct recent tenants;       /* name -> encoded struct tenant, without its domains */
	struct recent problems;      /* domain -> its DNS problem; see tenants.c */
	struct recent recipients;    /* address -> account_id, for users who receive mail */
	struct recent groups;        /* group memberships; see groups.c */
	struct ldap_directory *ldap; /* NULL: LDAP is off */
	_Atomic uint64_t default_bytes, default_count; /* the stored default quota */
	rename_listener on_rename;
	mail_releaser release;
	void *release_context;
	_Atomic(inbound_route_finder) find_inbound_route;
	void *inbound_route_context;
};

/* Accepts NULL. */
void ldap_directory_free(struct ldap_directory *ldap);

/* `name` is normalised. The state is RECORD_DELETED if there is no such user. */
MUST_CHECK struct error *user_read(
	struct op *op, struct accounts *accounts, struct slice name, struct user *ret_user);
/* Marks the record as deleted, and clears its password, its send-as right and its former name. The
 * account id stays in the record. */
void user_retire(struct user *user);
/* Prepares a record that replaces `before` under the same address. `before` is zeroed if the
 * address had no record. */
void user_succeed(struct user *user, const struct user *before);
bool user_is_from_ldap(const struct user *user);

/* These two functions create and remove a user's mailboxes or maildrop. */
MUST_CHECK struct error *user_make_account(struct op *op, struct accounts *accounts,
	struct account_id account, struct slice name, bool is_away);
MUST_CHECK struct error *user_remove_account(
	struct op *op, struct accounts *accounts, struct account_id account, struct slice name);

/* Adds an alias's stored targets to the index of group members. Call this function after the alias
 * was written. */
MUST_CHECK struct error *groups_index_targets(struct op *op, struct accounts *accounts,
	struct slice alias, const struct slice *targets, size_t count);

/* Removes the ACL entries that name the alias. */
MUST_CHECK struct error *groups_end_shares(
	struct op *op, struct accounts *accounts, struct slice alias);
/* Removes the ACL entries of an account or a group, and counts them in `removed`. */
MUST_CHECK struct error *acls_remove_grantee(struct op *op, struct mail_store *store,
	struct account_id grantee, struct user_references *removed);

/* aliases.c says what an emptied alias keeps. */
enum alias_state { ALIAS_NEVER_SET, ALIAS_LIVE, ALIAS_EMPTIED, ALIAS_REMOVED };

/* `name` is normalised. */
MUST_CHECK struct error *alias_find_state(
	struct op *op, struct accounts *accounts, struct slice name, enum alias_state *ret_state);

/* Calls alias_remove() for an emptied alias, before its address gets another owner. */
MUST_CHECK struct error *alias_remove_if_emptied(
	struct op *op, struct accounts *accounts, struct slice name);

/* Removes what an alias without targets has kept: its policy, its ACL entries and its name in the
 * listing. An alias with targets is not changed. `name` is normalised. */
MUST_CHECK struct error *alias_end_emptied(
	struct op *op, struct accounts *accounts, struct slice name);

/* Reads a record, which is the static row of a CAS table. *ret_encoded is the `expected` of a later
 * record_write. */
MUST_CHECK struct error *record_read(struct op *op, struct accounts *accounts,
	const struct table *table, struct slice name, void *ret_row, struct slice *ret_encoded,
	bool *ret_found);

/* Replaces the record if it still equals `expected`, and otherwise fails with ERR_CONFLICT. After
 * an uncertain write, the function reads the record to find the outcome. */
MUST_CHECK struct error *record_write(struct op *op, struct accounts *accounts,
	const struct table *table, struct slice name, struct slice expected, const void *row,
	uint32_t revision);

/* record_change reads the record, calls `change` to edit it, and writes it, repeating after a
 * conflict. The row is zeroed if the record does not exist. */
struct record_change {
	const struct table *table;
	struct slice name;
	void *row;
	uint32_t *revision; /* points into `row` */
	struct error *(*change)(struct op *op, void *row, bool found, void *context);
	void *context;
};
MUST_CHECK struct error *record_change(
	struct op *op, struct accounts *accounts, const struct record_change *change);

/* Callers list a name before they create its record, and unlist the name after they delete the
 * record, so a crash can only leave a surplus name. */
MUST_CHECK struct error *directory_list_name(struct op *op, struct accounts *accounts,
	enum directory_kind kind, struct slice name, struct account_id account);
/* `as_of_us` is a time from before the record's deletion, so that the name stays listed if it has
 * had a new record since. */
MUST_CHECK struct error *directory_unlist_name(struct op *op, struct accounts *accounts,
	enum directory_kind kind, struct slice name, uint64_t as_of_us);
MUST_CHECK struct error *directory_has_name(struct op *op, struct accounts *accounts,
	enum directory_kind kind, struct slice name, bool *ret_has);
/* If the record is live and its name is missing from the listing or listed wrongly, repairs the
 * listing. Adds to the report. */
MUST_CHECK struct error *directory_repair_name(struct op *op, struct accounts *accounts,
	enum directory_kind kind, struct slice name, struct repair_report *report);

/* The visitor sets *ret_taken if the name counts towards the page's limit. The memory that the
 * visitor allocated for such a name is kept. */
typedef struct error *(*directory_visitor)(struct op *op, struct accounts *accounts,
	struct slice name, void *context, bool *ret_taken);

/* Visits the listed names that match `part` in ascending order, and sets the result fields of
 * `part`. Only a bounded number of names is in memory at a time. A limit of 0 visits no name, and
 * only sets has_more. */
MUST_CHECK struct error *directory_each(struct op *op, struct accounts *accounts,
	enum directory_kind kind, struct list_part *part, directory_visitor visit, void *context);

/* Lists one page of names, without reading their records. */
MUST_CHECK struct error *directory_names(struct op *op, struct accounts *accounts,
	enum directory_kind kind, struct list_part *part, struct slice **ret_names,
	size_t *ret_count);

/* Takes one target out of an alias. An alias that loses its last target is emptied (see aliases.c),
 * and such a forward is removed. Both names are normalised. ERR_NOT_FOUND: the alias does not have
 * this target. */
MUST_CHECK struct error *alias_remove_target(struct op *op, struct accounts *accounts,
	struct slice name, struct slice target, bool *ret_was_last);

/* `address` must be normalised. */
static inline struct slice domain_of(struct slice address)
{
	return slice_from(address, slice_find_char(address, '@') + 1);
}

MUST_CHECK struct error *domain_must_exist(
	struct op *op, struct accounts *accounts, struct slice name, struct domain *ret_domain);
/* Like domain_must_exist(), for adding a user or an alias: the result is ERR_NOT_FOUND also while
 * the domain is being removed. */
MUST_CHECK struct error *domain_must_take_names(
	struct op *op, struct accounts *accounts, struct slice name, struct domain *ret_domain);
/* Like domain_must_exist(), for a recipient's domain. The record is cached, and so lacks alias_of
 * and patterns. The domain may have been removed moments ago, but then it had no users left. */
MUST_CHECK struct error *domain_of_recipient(
	struct op *op, struct accounts *accounts, struct slice name, struct domain *ret_domain);
/* Like domain_of_recipient(), but a domain that is not ours is returned with the state
 * RECORD_DELETED. */
MUST_CHECK struct error *domain_read_cached(
	struct op *op, struct accounts *accounts, struct slice name, struct domain *ret_domain);
MUST_CHECK struct error *domain_is_ours(
	struct op *op, struct accounts *accounts, struct slice name, bool *ret_is);
/* Runs record_change() on a domain's record. */
MUST_CHECK struct error *domain_change(struct op *op, struct accounts *accounts, struct slice name,
	struct error *(*edit)(struct op *op, void *row, bool found, void *context), void *context,
	struct domain *ret_domain);
/* Records that the domain has a new owner, which ends any right to send as its addresses. */
void domain_change_hands(struct domain *domain);
/* Returns when the domain was created or last changed hands. Before feature level 9, only the time
 * of its creation was recorded. */
static inline uint64_t domain_acquired_us(const struct domain *domain)
{
	return MAX_OF(domain->created_us, domain->acquired_us);
}
bool name_is_in_domain(struct slice address, struct slice domain);

/* Caches the user's limits from these freshly read rows, to save the next delivery a read. */
void quota_learn(struct accounts *accounts, const struct user *user, const struct domain *domain);
struct error *quota_limits_of(struct op *op, void *context, struct account_id account,
	struct slice address, uint64_t *ret_bytes, uint64_t *ret_count);
