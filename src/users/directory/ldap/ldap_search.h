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

/* NULL: LDAP is off, or does not serve this domain. */
const char *ldap_base_of(const struct accounts *accounts, struct slice domain);

/* Sets *ret_base to NULL also if the domain is not local. */
MUST_CHECK struct error *ldap_base_of_local(
	struct op *op, struct accounts *accounts, struct slice domain, const char **ret_base);

MUST_CHECK struct error *ldap_cached_search(struct op *op, struct accounts *accounts,
	const struct ldap_query *query, struct slice *ret_result);

/* Searches the subtree for the entries that match `filter` and one of the `alternatives`. */
MUST_CHECK struct error *ldap_search_any(struct op *op, struct accounts *accounts,
	struct ldap_query query, const struct buf *alternatives, struct slice *ret_result);

/* Reads one entry. *ret_found: it exists and matches the query's filter. */
MUST_CHECK struct error *ldap_read_entry(struct op *op, struct accounts *accounts, struct slice dn,
	struct ldap_query query, struct ldap_record *ret_record, bool *ret_found);

/* One comparison for each of the attributes, which may be NULL. */
void ldap_add_alternatives(struct buf *alternatives, const char *attributes, struct slice value);

/* The comparisons that match an entry with this address or alias. */
struct buf ldap_address_alternatives(
	struct op *op, const struct accounts *accounts, struct slice address);

/* The value of proxyAddresses that is marked as primary with "SMTP:", or an empty slice. */
struct slice ldap_proxy_address(struct ldap_record record);

/* The first of the entry's addresses that is in a local domain that LDAP serves, normalised. It is
 * empty if there is none. proxyAddresses counts if the entry has no other address. */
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
	bool is_user; /* the address is the primary one of `record` */
	struct ldap_record record;
	bool has_disabled_rivals; /* disabled entries have the same primary address */
	struct name_list owners;  /* else the users who have it as an alias */
};
MUST_CHECK struct error *ldap_match_address(
	struct op *op, struct accounts *accounts, struct slice name, struct ldap_match *ret_match);

MUST_CHECK struct error *ldap_user_is_disabled(
	struct op *op, struct accounts *accounts, struct ldap_record record, bool *ret_is_disabled);

/* user_read(). *ret_is_local: a local user or alias has the name, and takes precedence. */
MUST_CHECK struct error *ldap_read_unless_local(struct op *op, struct accounts *accounts,
	struct slice name, struct user *ret_user, bool *ret_is_local);

/* For a name that has no user: creates one if LDAP has it. */
MUST_CHECK struct error *ldap_user_discover(
	struct op *op, struct accounts *accounts, struct slice name, struct user *inout_user);

/* If *inout_user is RECORD_DELETED, moves the entry's account to this name, or creates one. Then
 * updates its binding and its quota. */
MUST_CHECK struct error *ldap_user_store(struct op *op, struct accounts *accounts,
	struct slice name, const struct ldap_match *match, struct user *inout_user);

/* ---- ldap_binding.c ---- */

bool ldap_binds_accounts(const struct accounts *accounts);

/* Binds the user's account to the entry, whatever it was bound to. */
MUST_CHECK struct error *ldap_binding_set(struct op *op, struct accounts *accounts,
	struct slice name, struct ldap_record record, const struct user *user);
MUST_CHECK struct error *ldap_binding_remove(
	struct op *op, struct accounts *accounts, struct account_id account);

/* ERR_UNAVAILABLE if the user's account may be another entry's. */
MUST_CHECK struct error *ldap_binding_verify(struct op *op, struct accounts *accounts,
	struct slice name, const struct ldap_match *match, const struct user *user);
/* The same, and an account without a binding adopts the entry's id. */
MUST_CHECK struct error *ldap_binding_update(struct op *op, struct accounts *accounts,
	struct slice name, const struct ldap_match *match, const struct user *user);

/* For a name that has no user. If the entry has an account under another address, moves it here
 * and sets *ret_user. */
MUST_CHECK struct error *ldap_binding_follow(struct op *op, struct accounts *accounts,
	struct slice name, struct ldap_record record, struct user *ret_user);

/* ---- ldap_contacts.c ---- */

/* The entry's address as a stored outside target (targets.h); empty if it has none. */
struct slice ldap_outside_target(
	struct op *op, struct accounts *accounts, struct ldap_record record);

/* Adds the targets of the contacts that have this local address. */
MUST_CHECK struct error *ldap_contact_targets(
	struct op *op, struct accounts *accounts, struct slice address, struct name_list *targets);

/* ---- ldap_primary_group.c ---- */

/* The DC components at the end of the DN of an entry that has an objectSid; else NULL. */
const char *ldap_domain_dn(struct op *op, struct ldap_record record);

/* Finds the user's primary group with the filter and the attributes of `query`. */
MUST_CHECK struct error *ldap_primary_group(struct op *op, struct accounts *accounts,
	struct ldap_record user, struct ldap_query query, struct slice *ret_result);

/* The users whose primary group this is. The group must have been read with its objectSid. */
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

/* `name` is an address, or a cn in the domain's base. ERR_NOT_FOUND; ERR_INVALID if ambiguous. */
MUST_CHECK struct error *ldap_group_find(struct op *op, struct accounts *accounts,
	struct slice name, struct slice domain, struct ldap_group *ret_group);

/* All groups that contain the user, also through other groups. */
MUST_CHECK struct error *ldap_groups_of(struct op *op, struct accounts *accounts,
	struct slice address, const struct user *user, struct ldap_group **ret_groups,
	size_t *ret_count);
