#pragma once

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
	struct recent problems;      /* tenants.c */
	struct recent recipients;    /* address -> account_id, for users who receive mail */
	struct recent groups;        /* groups.c */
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
/* Marks the record as deleted, and keeps only what stops the account from returning. */
void user_retire(struct user *user);
/* For a record that replaces `before` under one address. `before` is zeroed if there was none. */
void user_succeed(struct user *user, const struct user *before);
bool user_is_from_ldap(const struct user *user);

/* Create and remove the mailboxes or the maildrop behind a user. */
MUST_CHECK struct error *user_make_account(struct op *op, struct accounts *accounts,
	struct account_id account, struct slice name, bool is_away);
MUST_CHECK struct error *user_remove_account(
	struct op *op, struct accounts *accounts, struct account_id account, struct slice name);

/* After an alias got these stored targets: adds them to the index of group members. */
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

/* Ends what an alias without targets has kept: its policy, its ACL entries and its listing. It does
 * nothing to an alias with targets. `name` is normalised. */
MUST_CHECK struct error *alias_end_emptied(
	struct op *op, struct accounts *accounts, struct slice name);

/* Reads a record, which is the static row of a CAS table. *ret_encoded is the `expected` of a later
 * record_write. */
MUST_CHECK struct error *record_read(struct op *op, struct accounts *accounts,
	const struct table *table, struct slice name, void *ret_row, struct slice *ret_encoded,
	bool *ret_found);

/* Replaces the record if it still equals `expected`, and otherwise fails with ERR_CONFLICT. It
 * tries to resolve an uncertain write by reading the record. */
MUST_CHECK struct error *record_write(struct op *op, struct accounts *accounts,
	const struct table *table, struct slice name, struct slice expected, const void *row,
	uint32_t revision);

/* record_change reads the record, calls `change` to edit it, and writes it, repeating after a
 * conflict. The row is zeroed if the record does not exist. */
struct record_change {
	const struct table *table;
	struct slice name;
	void *row;
	uint32_t *revision; /* in row */
	struct error *(*change)(struct op *op, void *row, bool found, void *context);
	void *context;
};
MUST_CHECK struct error *record_change(
	struct op *op, struct accounts *accounts, const struct record_change *change);

/* Callers list a name before they create its record, and unlist it after they delete that, so a
 * crash can only leave a surplus name. */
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

/* The visitor sets *ret_taken if the name counts towards the page's limit. What it allocated for
 * such a name is kept. */
typedef struct error *(*directory_visitor)(struct op *op, struct accounts *accounts,
	struct slice name, void *context, bool *ret_taken);

/* Visits the listed names that match `part` in ascending order, and sets its results. Only a
 * bounded number of names is in memory at a time. A limit of 0 visits none, and only sets
 * has_more. */
MUST_CHECK struct error *directory_each(struct op *op, struct accounts *accounts,
	enum directory_kind kind, struct list_part *part, directory_visitor visit, void *context);

/* One page of names, without reading their records. */
MUST_CHECK struct error *directory_names(struct op *op, struct accounts *accounts,
	enum directory_kind kind, struct list_part *part, struct slice **ret_names,
	size_t *ret_count);

/* Takes one target out of an alias, and removes the alias if it was the last. Both names are
 * normalised. ERR_NOT_FOUND: the alias does not have it. */
MUST_CHECK struct error *alias_remove_target(struct op *op, struct accounts *accounts,
	struct slice name, struct slice target, bool *ret_was_last);

/* `address` must be normalised. */
static inline struct slice domain_of(struct slice address)
{
	return slice_from(address, slice_find_char(address, '@') + 1);
}

MUST_CHECK struct error *domain_must_exist(
	struct op *op, struct accounts *accounts, struct slice name, struct domain *ret_domain);
/* The same for a new user or alias. ERR_NOT_FOUND also while the domain is being removed. */
MUST_CHECK struct error *domain_must_take_names(
	struct op *op, struct accounts *accounts, struct slice name, struct domain *ret_domain);
/* The same for a mail's recipient: a domain may have gone moments ago, when it had no users left.
 * It is cached, and so comes without alias_of and patterns.
 */
MUST_CHECK struct error *domain_of_recipient(
	struct op *op, struct accounts *accounts, struct slice name, struct domain *ret_domain);
/* The same, but a domain that is not ours has the state RECORD_DELETED. */
MUST_CHECK struct error *domain_read_cached(
	struct op *op, struct accounts *accounts, struct slice name, struct domain *ret_domain);
MUST_CHECK struct error *domain_is_ours(
	struct op *op, struct accounts *accounts, struct slice name, bool *ret_is);
/* record_change() for a domain. */
MUST_CHECK struct error *domain_change(struct op *op, struct accounts *accounts, struct slice name,
	struct error *(*edit)(struct op *op, void *row, bool found, void *context), void *context,
	struct domain *ret_domain);
/* Records that the domain has a new owner, which ends any right to send as its addresses. */
void domain_change_hands(struct domain *domain);
bool name_is_in_domain(struct slice address, struct slice domain);

/* Caches the user's limits from these freshly read rows, to save the next delivery a read. */
void quota_learn(struct accounts *accounts, const struct user *user, const struct domain *domain);
struct error *quota_limits_of(struct op *op, void *context, struct account_id account,
	struct slice address, uint64_t *ret_bytes, uint64_t *ret_count);
