#pragma once

/* Disables, locks down, replaces and removes users. After an error, repeat the call.
 * Thread-safe. */

#include "users/directory/account.h"

/* One user, and the services that hold the user's data. All members are borrowed. */
struct lifecycle {
	struct user_info user;
	struct accounts *accounts;
	struct mail_store *store;
	struct queue *queue; /* may be NULL */
	struct rule_lists *rule_lists;
	struct admin_tokens *admin_tokens;
	/* The domains that the caller is restricted to, as in domain_set.h. If the set is not
	 * empty, results name no alias or account of another domain. */
	struct slice caller_domains;
	bool keeps_references; /* a removal leaves aliases and forwards that name the address */
};

/* Closes the account's sessions. This node's sessions are closed on return, unless a command takes
 * too long. Other nodes close theirs at their next poll. ERR_UNCERTAIN means that other nodes may
 * not have been notified. */
MUST_CHECK struct error *lifecycle_end_sessions(
	struct op *op, struct mail_store *store, struct account_id account);

/* Closes the sessions of a user whose address or tenant has changed, and of the user's
 * delegates. */
MUST_CHECK struct error *lifecycle_end_shared_sessions(struct op *op, const struct lifecycle *life);

/* Enables or disables the user. *ret_recipients counts the recipients of queued mail that were
 * released or held. */
MUST_CHECK struct error *lifecycle_set_enabled(
	struct op *op, const struct lifecycle *life, bool enabled, uint64_t *ret_recipients);

/* Lists the groups and colleagues' forwards that skip a leaver, and that resume when the user is
 * enabled. */
MUST_CHECK struct error *lifecycle_find_skipping(struct op *op, const struct lifecycle *life,
	struct slice **ret_addresses, size_t *ret_count);

struct queued_mail;

/* Removes the user. *ret_mail counts the user's queued mail as it was before the removal held the
 * scheduled mail. */
MUST_CHECK struct error *lifecycle_remove(struct op *op, const struct lifecycle *life,
	struct user_references *ret_removed, struct queued_mail *ret_mail);

/* Removes all that a removal would, but the user stays with an empty account, and keeps the
 * password, quota and state. */
MUST_CHECK struct error *lifecycle_start_afresh(struct op *op, const struct lifecycle *life);

/* Removes the former account that an interrupted lifecycle_start_afresh() has left, if any. */
MUST_CHECK struct error *lifecycle_finish_replacement(struct op *op, const struct lifecycle *life);

/* Removes a user who has never had mail, so that the user `heir` can be renamed to the address. The
 * heir gets the password and the quota; aliases and forwards keep the address. ERR_EXISTS: the user
 * has had mail, has a forward, or is from LDAP. */
MUST_CHECK struct error *lifecycle_free_address(
	struct op *op, const struct lifecycle *life, struct slice heir);

struct procedure {
	bool is_preview;
	/* Result: a sentence for each step, in the operation's arena. */
	const char **steps;
	size_t step_count;
};

struct leaving {
	struct slice forward_to; /* may be empty */
	bool refuses_mail;
	/* The user who gets the mailbox, if any, and the access level. */
	struct slice colleague, access;
};

MUST_CHECK struct error *lifecycle_leave(struct op *op, const struct lifecycle *life,
	const struct leaving *leaving, struct procedure *procedure);

/* The users and groups that have access to a leaver's folders, divided by whether the leaver's
 * return ends their access. A colleague who gets an earlier share back is in both lists. */
struct leavers_shares {
	struct slice *ending, *staying;
	size_t ending_count, staying_count;
};

MUST_CHECK struct error *lifecycle_find_leavers_shares(
	struct op *op, const struct lifecycle *life, struct leavers_shares *ret_shares);

/* Ends the share, and the forward or refusal, that leaving has set. */
MUST_CHECK struct error *lifecycle_undo_leaving(struct op *op, const struct lifecycle *life);

/* Locks an account down after its password was stolen. A step that fails does not prevent the other
 * steps. */
MUST_CHECK struct error *lifecycle_lock_down(struct op *op, const struct lifecycle *life,
	bool keeps_shares, struct procedure *procedure);
