#pragma once

/* The directory: domains, users and aliases, with their passwords and quotas. Addresses are UTF-8.
 * The local part is case-folded, and the domain is converted to lower-case ASCII (IDNA). */

#include "base/op.h"
#include "mail/store/mailbox.h"
#include "storage/schema/ids.h"

struct accounts;

struct address {
	struct slice local;  /* folded, without its detail */
	struct slice detail; /* after '+', or empty */
	struct slice domain;
	struct slice text; /* local@domain */
};

/* Both functions fail with ERR_INVALID for malformed input. */
MUST_CHECK struct error *domain_normalise(
	struct op *op, struct slice text, struct slice *ret_domain);
MUST_CHECK struct error *address_normalise(
	struct op *op, struct accounts *accounts, struct slice text, struct address *ret_address);

/* ERR_INVALID: no user can have this address. */
MUST_CHECK struct error *address_must_suit_user(struct op *op, const struct address *address);

/* ---- For logins ---- */

struct login {
	struct account_id account;
	struct slice address;
	bool is_by_former_address; /* the login name is an address from before a rename */
	bool is_enabled;
	struct slice password; /* an argon2id PHC string, or a foreign hash (foreign_hash.h) */
	struct slice scram_salt;
	uint32_t scram_iterations;
	struct slice scram_stored_key; /* empty: SCRAM is not possible */
	struct slice scram_server_key;
};

/* ERR_NOT_FOUND: no such user. If the name is a valid address, ret_login->address is set even
 * then. */
MUST_CHECK struct error *account_find_login(
	struct op *op, struct accounts *accounts, struct slice user_name, struct login *ret_login);

/* While an operation points to a login_memo, account_find_login() reads a name only once. The limit
 * on guesses, the login cache and the hash check then all see the same record. The memo starts
 * zeroed. */
struct login_memo {
	struct slice name;
	struct login login;
	struct error *err;
};

/* ---- For mail ---- */

/* The setting outbound.enabled. A target may be outside our domains only if it is set. */
extern bool sending_is_enabled;

enum target_kind {
	TARGET_ACCOUNT,
	TARGET_OUTSIDE, /* an address in a domain that is not ours */
	TARGET_ERROR,   /* an error mapping */
};

struct delivery_target {
	/* TARGET_OUTSIDE: the forwarding user's account; nil if no user forwards. */
	struct account_id account;
	/* The account's address, the outside address, or the address that is mapped to an error. */
	struct slice address;
	enum target_kind kind;
	struct slice reply; /* TARGET_ERROR: an SMTP reply, such as "550 5.1.6 Ann has left" */
	bool is_away;       /* TARGET_ACCOUNT: its mail is on the old server (residence.h) */
	/* The last address that led out of its tenant or out of this server; empty if no address
	 * did. */
	struct slice via;
	/* The first name in the resolution that is outside the recipient's tenant; empty if there
	 * is no such name. */
	struct slice exit;
	/* The users whose forwards the recipient's mail passes through, as an array of struct
	 * account_id. Only the first target of a recipient has this field set. */
	struct slice forwarders;
	/* If the resolution led into other tenants' domains, this is the latest time at which one
	 * of them was created or changed hands. Otherwise it is 0. */
	uint64_t last_acquired_us;
};

/* Resolves a recipient through any levels of aliases, to each account once. The result may include
 * a user whom another node has just removed; that account refuses the delivery.
 *
 * ERR_NOT_FOUND: no such user. ERR_DENIED: the domain is not ours. ERR_UNAVAILABLE also means too
 * many targets, because no target may be dropped. */
MUST_CHECK struct error *account_resolve(struct op *op, struct accounts *accounts,
	struct slice recipient, struct delivery_target **ret_targets, size_t *ret_count);

/* The sender of a message. A closed group accepts mail only from certain senders. */
struct writer {
	enum { WRITER_SERVER, WRITER_STRANGER, WRITER_USER } kind;
	struct account_id account; /* nil for a user on a trusted network */
	/* Reports whether a user blocks the sender. That user's forward is then not followed, so
	 * the mail is addressed to the mailbox, where the drop list applies. The callback may be
	 * NULL. */
	struct error *(*is_blocked)(
		struct op *op, const void *context, struct account_id user, bool *ret_is);
	const void *context;
};

/* The message of the error for too many targets. */
#define GROUP_TOO_LARGE "the alias expands to more than 10000 addresses"
#define CLOSED_GROUP_REPLY SLICE("550 5.7.2 You are not allowed to write to this group")

/* Like account_resolve(), but a group that is closed to the writer becomes a target with
 * CLOSED_GROUP_REPLY. */
MUST_CHECK struct error *account_resolve_from(struct op *op, struct accounts *accounts,
	struct writer writer, struct slice recipient, struct delivery_target **ret_targets,
	size_t *ret_count);

/* Checks whether the account may send as this address: its own address, or an alias or domain alias
 * that leads to the account. Forwards, patterns and catch-alls grant nothing. A user who may not
 * log in may not send at all. */
MUST_CHECK struct error *account_may_send_as(struct op *op, struct accounts *accounts,
	struct account_id account, struct slice address, bool *ret_may);

/* Checks whether the account may set the quota of the user with this address. The account may if it
 * receives the mail for accounts.quota_admin in that user's domain. */
MUST_CHECK struct error *account_may_set_quota(struct op *op, struct accounts *accounts,
	struct account_id account, struct slice address, bool *ret_may);
/* Returns whether accounts.quota_admin is set. */
bool account_has_quota_admins(void);

/* Returns the account's address, or ERR_NOT_FOUND. */
MUST_CHECK struct error *account_address(struct op *op, struct accounts *accounts,
	struct account_id account, struct slice *ret_address);

/* ---- Administration: ERR_EXISTS, ERR_NOT_FOUND and ERR_INVALID have their usual meanings ---- */

struct quota_limits {
	uint64_t bytes; /* 0: inherited */
	uint64_t count;
};

struct domain_info {
	struct slice name;
	struct quota_limits quota;
	uint64_t created_us;
	struct slice tenant; /* empty: none */
	bool is_elsewhere;
};

struct user_info {
	struct slice address;
	struct account_id account;
	bool is_enabled;
	bool is_leaving; /* being removed */
	struct quota_limits quota;
	uint64_t created_us;
	uint64_t has_address_since_us; /* the time of the user's creation or last rename */
	struct slice password;         /* the hash, as in struct login */
	uint64_t successor_since_us;   /* if not 0, another account had the address until then */
	bool has_confirmed_rights;
	bool has_left;              /* set by user_mark_as_left() */
	bool is_locked_down;        /* set by user_mark_as_locked_down() */
	uint64_t shares_revoked_us; /* set by user_mark_shares_as_revoked() */
	bool is_locked;             /* disabled by the operator */
	/* If not nil, a replaced account is still to be removed (replacement.h). */
	struct account_id former_account;
};

/* These values are stored. */
enum group_writers { WRITERS_ANYONE, WRITERS_USERS, WRITERS_MEMBERS };

struct alias_info {
	struct slice address;
	struct slice *targets;
	size_t target_count;
	bool is_group; /* created with several targets, or by alias_add_group_member() */
	enum group_writers writers;
	bool forbids_send_as;
	uint32_t revision;
};

/* A filter and a page of a listing, which is sorted by name. */
struct list_part {
	struct slice domain;   /* only this domain; empty: all */
	struct slice contains; /* only names with this substring, ignoring ASCII case */
	struct slice after;    /* only names after this one */
	size_t limit;
	bool has_more;     /* result: more names follow */
	struct slice last; /* result: the `after` of the next page */
	/* The remaining filters select by tenant; see tenants.h. */
	struct slice domains; /* only this set of domains; empty: all */
	bool skips_tenants;   /* only the operator's domains */
};

/* The stored form of a password, which auth/password.h makes. */
struct password_record {
	struct slice password;
	struct slice scram_salt;
	uint32_t scram_iterations;
	struct slice scram_stored_key;
	struct slice scram_server_key;
};

MUST_CHECK struct error *domain_create(struct op *op, struct accounts *accounts, struct slice name);
MUST_CHECK struct error *domain_add(
	struct op *op, struct accounts *accounts, struct slice name, bool is_elsewhere);
MUST_CHECK struct error *domain_get(struct op *op, struct accounts *accounts, struct slice name,
	struct domain_info *ret_domain);
/* part->domain must be empty. */
MUST_CHECK struct error *domain_list(struct op *op, struct accounts *accounts,
	struct list_part *part, struct domain_info **ret_domains, size_t *ret_count);
MUST_CHECK struct error *domain_set_quota(
	struct op *op, struct accounts *accounts, struct slice name, struct quota_limits quota);

/* Returns the domain's secret from which the fake SCRAM salts of unknown users are derived, or 0 if
 * the domain has none. The secret is stored, so it is the same on every node and after a
 * restart. */
MUST_CHECK struct error *domain_salt_key(
	struct op *op, struct accounts *accounts, struct slice user_name, uint64_t *ret_key);

struct new_user {
	struct slice address;
	const struct password_record *password;
	struct quota_limits quota;
	bool is_disabled;
	struct account_id account; /* the id of the new account; nil: any */
};

/* Creates a user and the user's account, with INBOX, Drafts, Sent, Junk, Trash and Archive. */
MUST_CHECK struct error *user_add(struct op *op, struct accounts *accounts,
	const struct new_user *user, struct account_id *ret_account);
/* Adds an enabled user with the default quota. */
MUST_CHECK struct error *user_create(struct op *op, struct accounts *accounts, struct slice address,
	const struct password_record *password, struct account_id *ret_account);
/* Takes the first step of a removal: the user can no longer log in or receive mail. user_delete()
 * includes this step; call user_leave() separately to do other work in between. ERR_NOT_FOUND: the
 * address has no user, or now belongs to another account. */
MUST_CHECK struct error *user_leave(
	struct op *op, struct accounts *accounts, struct slice address, struct account_id account);
/* Removes the user and the mail. The content is collected after the grace period. */
MUST_CHECK struct error *user_delete(
	struct op *op, struct accounts *accounts, struct slice address, struct account_id account);

/* The aliases, forwards and ACLs that named a removed user or alias. */
struct user_references {
	struct slice *groups; /* aliases that lost the user as a target */
	bool *was_last;       /* the alias had no other target, and was removed too */
	size_t group_count;
	struct slice *forwarders; /* users whose forward lost the user */
	size_t forwarder_count;
	size_t acl_count;  /* mailboxes whose ACL lost the user */
	size_t acl_failed; /* accounts whose ACLs could not be changed */
};

/* Takes the user out of aliases and other users' ACLs, so that a new user with this address
 * inherits nothing. Call this function between user_leave() and user_delete(); it is idempotent. An
 * ACL entry names the account id and grants a new user nothing, so a failure to change an ACL is
 * counted and does not stop the removal. */
MUST_CHECK struct error *user_remove_references(struct op *op, struct accounts *accounts,
	struct slice address, struct account_id account, struct user_references *ret_removed);

MUST_CHECK struct error *user_get(
	struct op *op, struct accounts *accounts, struct slice address, struct user_info *ret_user);
MUST_CHECK struct error *user_list(struct op *op, struct accounts *accounts, struct list_part *part,
	struct user_info **ret_users, size_t *ret_count);
MUST_CHECK struct error *user_set_password(struct op *op, struct accounts *accounts,
	struct slice address, const struct password_record *password);
/* Replaces the hash that `login` was read with. ERR_CONFLICT: the password has changed since. */
MUST_CHECK struct error *user_renew_password(struct op *op, struct accounts *accounts,
	const struct login *login, const struct password_record *password);
MUST_CHECK struct error *user_set_quota(
	struct op *op, struct accounts *accounts, struct slice address, struct quota_limits quota);
MUST_CHECK struct error *user_set_enabled(
	struct op *op, struct accounts *accounts, struct slice address, bool enabled);
/* Like user_set_enabled(), on behalf of an administrator. ERR_DENIED: the operator has disabled
 * this user of a tenant, and only the operator can enable the user again. */
MUST_CHECK struct error *user_set_enabled_by(struct op *op, struct accounts *accounts,
	struct slice address, bool enabled, bool is_operator);
/* Marks a disabled user as a leaver (leavers.h) until enabled again. Succeeds without marking if
 * the user is not disabled. */
MUST_CHECK struct error *user_mark_as_left(
	struct op *op, struct accounts *accounts, struct slice address);
/* Records why the user is disabled, for the console. The mark lasts until the user is enabled. */
MUST_CHECK struct error *user_mark_as_locked_down(
	struct op *op, struct accounts *accounts, struct slice address);
/* Records the time at which the user's shares were revoked, for the calendar service, which keeps
 * shares of its own. The time outlasts the lockdown, because that service may read it only after
 * the user is enabled again. */
MUST_CHECK struct error *user_mark_shares_as_revoked(
	struct op *op, struct accounts *accounts, struct slice address);
MUST_CHECK struct error *user_confirm_rights(
	struct op *op, struct accounts *accounts, struct slice address);
/* Erases the password hash that earlier releases kept in the record of a removed or renamed user. A
 * user who exists is not changed. `name` is normalised. */
MUST_CHECK struct error *user_erase_remains(
	struct op *op, struct accounts *accounts, struct slice name);

/* Replaces the targets (see rewriting.h), which need not exist yet. ERR_INVALID: a loop, or an
 * outside target while sending is off. */
MUST_CHECK struct error *alias_set(struct op *op, struct accounts *accounts, struct slice address,
	const struct slice *targets, size_t target_count);
/* Like alias_set(), but fails with ERR_EXISTS if the alias has changed since it had `revision`. */
MUST_CHECK struct error *alias_set_if_unchanged(struct op *op, struct accounts *accounts,
	struct slice address, const struct slice *targets, size_t target_count, uint32_t revision);
/* Deletes the alias, with its group policy and the ACL entries that name it. */
MUST_CHECK struct error *alias_delete(
	struct op *op, struct accounts *accounts, struct slice address);
/* Like alias_delete(), but first takes the alias out of other aliases, forwards and patterns. */
MUST_CHECK struct error *alias_remove(struct op *op, struct accounts *accounts,
	struct slice address, struct user_references *ret_removed);
/* Removes all targets. The policy and the ACL entries apply again when the address gets new ones.
 */
MUST_CHECK struct error *alias_empty(
	struct op *op, struct accounts *accounts, struct slice address);
MUST_CHECK struct error *alias_get(struct op *op, struct accounts *accounts, struct slice address,
	struct alias_info *ret_alias);
MUST_CHECK struct error *alias_list(struct op *op, struct accounts *accounts,
	struct list_part *part, struct alias_info **ret_aliases, size_t *ret_count);
