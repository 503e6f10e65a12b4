#pragma once

/* What the LDAP files of this folder share: search bases, filters and cached searches. */

#include "users/directory/account_private.h"
#include "users/directory/ldap/ldap_settings.h"

struct ldap_directory {
	struct ldap_client *client;
	struct ldap_layout layout;
	struct arena arena;
	struct hash_map bases; /* domain -> DN */
	const char *address_attributes, *user_attributes;
	struct recent results;
};

/* Returns the domain's search base, or NULL if LDAP is off or does not serve this domain. */
const char *ldap_base_of(const struct accounts *accounts, struct slice domain);

/* Like ldap_base_of(), but *ret_base is also NULL if the domain is not local. */
MUST_CHECK struct error *ldap_base_of_local(
	struct op *op, struct accounts *accounts, struct slice domain, const char **ret_base);

MUST_CHECK struct error *ldap_cached_search(struct op *op, struct accounts *accounts,
	const struct ldap_query *query, struct slice *ret_result);

/* Searches the subtree for the entries that match `filter` and one of the `alternatives`. */
MUST_CHECK struct error *ldap_search_any(struct op *op, struct accounts *accounts,
	struct ldap_query query, const struct buf *alternatives, struct slice *ret_result);

/* Reads one entry. *ret_found is set if the entry exists and matches the query's filter. */
MUST_CHECK struct error *ldap_read_entry(struct op *op, struct accounts *accounts, struct slice dn,
	struct ldap_query query, struct ldap_record *ret_record, bool *ret_found);

/* Adds a comparison with `value` for each of the attributes. `attributes` may be NULL. */
void ldap_add_alternatives(struct buf *alternatives, const char *attributes, struct slice value);

/* The comparisons that match an entry with this address or alias. */
struct buf ldap_address_alternatives(
	struct op *op, const struct accounts *accounts, struct slice address);

/* The value of proxyAddresses that is marked as primary with "SMTP:", or an empty slice. */
struct slice ldap_proxy_address(struct ldap_record record);

/* Returns the first of the entry's addresses that is in a local domain that LDAP serves,
 * normalised, or an empty slice. proxyAddresses counts if the entry has no other address. */
MUST_CHECK struct error *ldap_primary_address(struct op *op, struct accounts *accounts,
	struct ldap_record record, struct slice *ret_address);

/* A growing array of slices in an operation's arena. */
struct name_list {
	struct slice *items;
	size_t count;
};
void name_list_add(struct op *op, struct name_list *list, struct slice name);

/* ---- ldap_users.c ---- */

struct ldap_match {
	bool is_user; /* the address is the primary address of `record` */
	struct ldap_record record;
	bool has_disabled_rivals; /* disabled entries have the same primary address */
	struct name_list owners;  /* if not is_user, the users who have the address as an alias */
};
MUST_CHECK struct error *ldap_match_address(
	struct op *op, struct accounts *accounts, struct slice name, struct ldap_match *ret_match);

MUST_CHECK struct error *ldap_user_is_disabled(
	struct op *op, struct accounts *accounts, struct ldap_record record, bool *ret_is_disabled);

/* Like user_read(), and sets *ret_is_local if a local user or alias has the name, and so takes
 * precedence over LDAP. */
MUST_CHECK struct error *ldap_read_unless_local(struct op *op, struct accounts *accounts,
	struct slice name, struct user *ret_user, bool *ret_is_local);

/* Creates the user for a name that has no user, if LDAP has an entry with that name. */
MUST_CHECK struct error *ldap_user_discover(
	struct op *op, struct accounts *accounts, struct slice name, struct user *inout_user);

/* If *inout_user is RECORD_DELETED, moves the entry's account to this name, or creates one. Then
 * updates its binding and its quota. */
MUST_CHECK struct error *ldap_user_store(struct op *op, struct accounts *accounts,
	struct slice name, const struct ldap_match *match, struct user *inout_user);

/* ---- ldap_binding.c ---- */

bool ldap_binds_accounts(const struct accounts *accounts);

/* Binds the user's account to the entry, and replaces any earlier binding. */
MUST_CHECK struct error *ldap_binding_set(struct op *op, struct accounts *accounts,
	struct slice name, struct ldap_record record, const struct user *user);
MUST_CHECK struct error *ldap_binding_remove(
	struct op *op, struct accounts *accounts, struct account_id account);

/* ERR_UNAVAILABLE if the user's account may be another entry's. */
MUST_CHECK struct error *ldap_binding_verify(struct op *op, struct accounts *accounts,
	struct slice name, const struct ldap_match *match, const struct user *user);
/* Like ldap_binding_verify(), and binds an account that has no binding to the entry's id. */
MUST_CHECK struct error *ldap_binding_update(struct op *op, struct accounts *accounts,
	struct slice name, const struct ldap_match *match, const struct user *user);

/* If the entry has an account under another address, moves that account to `name`, which must have
 * no user, and sets *ret_user. */
MUST_CHECK struct error *ldap_binding_follow(struct op *op, struct accounts *accounts,
	struct slice name, struct ldap_record record, struct user *ret_user);

/* ---- ldap_contacts.c ---- */

/* Returns the entry's address as a stored outside target (targets.h), or an empty slice if the
 * entry has no address. */
struct slice ldap_outside_target(
	struct op *op, struct accounts *accounts, struct ldap_record record);

/* Adds the targets of the contacts that have this local address. */
MUST_CHECK struct error *ldap_contact_targets(
	struct op *op, struct accounts *accounts, struct slice address, struct name_list *targets);

/* ---- ldap_primary_group.c ---- */

/* Returns the DC components at the end of the entry's DN, or NULL if the entry has no objectSid. */
const char *ldap_domain_dn(struct op *op, struct ldap_record record);

/* Finds the user's primary group with the filter and the attributes of `query`. */
MUST_CHECK struct error *ldap_primary_group(struct op *op, struct accounts *accounts,
	struct ldap_record user, struct ldap_query query, struct slice *ret_result);

/* Lists the users whose primary group is `group`, which must have been read with its objectSid. */
MUST_CHECK struct error *ldap_primary_members(struct op *op, struct accounts *accounts,
	struct ldap_record group, struct ldap_record **ret_users, size_t *ret_count);

/* ---- ldap_groups.c ---- */

/* Adds the members of the groups with this address, as stored targets (targets.h). */
MUST_CHECK struct error *ldap_group_members(struct op *op, struct accounts *accounts,
	struct slice address, struct name_list *members, bool *ret_found);

struct ldap_group {
	struct slice key;     /* survives a rename */
	struct slice address; /* may be empty */
};

/* `name` is an address, or a cn in the domain's base. ERR_NOT_FOUND: no group has the name.
 * ERR_INVALID: the name is ambiguous. */
MUST_CHECK struct error *ldap_group_find(struct op *op, struct accounts *accounts,
	struct slice name, struct slice domain, struct ldap_group *ret_group);

/* All groups that contain the user, also through other groups. */
MUST_CHECK struct error *ldap_groups_of(struct op *op, struct accounts *accounts,
	struct slice address, const struct user *user, struct ldap_group **ret_groups,
	size_t *ret_count);
