#pragma once

/* Finds and opens mailboxes for a logged-in user, and decides what that user may do with them
 * (RFC 4314). Results live in the operation's arena. */

#include "mail/store/folders/acl.h"

struct accounts;

/* The logged-in user, and the stores on which the user's operations run. */
struct principal {
	struct account_id account;
	struct mail_store *store;
	struct accounts *accounts;
};

static inline bool principal_owns(struct principal who, struct account_id account)
{
	return ID_EQUAL(who.account, account);
}

/* Returns the principal with the groups that count in the ACLs of `owner`. An owner needs no groups
 * in its own account, and gets none. */
MUST_CHECK struct error *access_acl_user(
	struct op *op, struct principal who, struct account_id owner, struct acl_user *ret_user);

/* A mailbox and the principal's rights on it. Only the functions of access/ fill this struct in.
 * The struct holds no pointers, so a session can keep it between operations and update it with
 * access_refresh(). */
struct access_mailbox {
	struct account_id owner;
	struct mailbox_id id;
	unsigned rights; /* bits of enum right; front ends only print these */
	bool is_read_only;
	/* The mailbox is read-only only because the account's home is unavailable. */
	bool is_home_away;
	bool is_inbox;
};

enum access_action {
	ACCESS_LIST,        /* see the mailbox's name */
	ACCESS_READ,        /* read the mailbox's messages, counts, UIDs and quota */
	ACCESS_SHOW_RIGHTS, /* see the principal's own rights on the mailbox */
	ACCESS_APPEND,
	ACCESS_WRITE, /* the mailbox is not open read-only; each change needs its own right too */
	ACCESS_SET_KEYWORDS,
	ACCESS_EXPUNGE, /* remove the messages that are marked as deleted */
	ACCESS_REMOVE,  /* remove any message: move, replace, POP3 DELE */
	ACCESS_CREATE,  /* create a child of the mailbox */
	ACCESS_POST,    /* send mail to the mailbox */
	ACCESS_DELETE,  /* delete the mailbox */
	ACCESS_RENAME,
	ACCESS_ADMINISTER,
	ACCESS_METADATA, /* read shared entries, read and write the principal's private entries */
	ACCESS_ACTION_COUNT,
};

bool access_allows(const struct access_mailbox *mailbox, enum access_action action);

/* Returns whether the principal may change the mailbox or any of its messages. */
bool access_may_change(const struct access_mailbox *mailbox);

/* Fails with ERR_DENIED unless access_allows() the action. Every operation checks its own rights; a
 * front end calls this function only to refuse a command before it does other work. */
MUST_CHECK struct error *access_check(
	struct op *op, const struct access_mailbox *mailbox, enum access_action action);

/* The system flags that the principal may set and clear. */
uint16_t access_settable_flags(const struct access_mailbox *mailbox);

struct access_name {
	struct account_id owner;
	struct slice path;  /* in the owner's account */
	struct slice shown; /* the name that the client used, for error messages */
};

/* The error for a mailbox that does not exist or that the principal must not know about. */
MUST_CHECK struct error *access_no_mailbox(struct op *op, struct slice shown);

/* ERR_DENIED: the action is not allowed. ERR_NOT_FOUND: there is no such mailbox, or the action is
 * not allowed and the principal may not list the mailbox (RFC 4314 6). */
MUST_CHECK struct error *access_find(struct op *op, struct principal who, struct access_name name,
	enum access_action action, struct access_mailbox *ret_mailbox,
	struct mailbox_status *ret_status);

/* Finds a mailbox for reading. It is opened read-only on request, and if the principal can change
 * nothing in it (RFC 4314 5.2). The caller may then read it from mail/store by its owner and id. */
MUST_CHECK struct error *access_open(struct op *op, struct principal who, struct access_name name,
	bool read_only, struct access_mailbox *ret_mailbox, struct mailbox_status *ret_status);

/* Returns whether an account's home can be another data centre. */
bool access_has_remote_homes(struct principal who);

/* Checks whether the account is served from a read-only copy. Once the operation has read the
 * account, this check needs no further read. */
MUST_CHECK struct error *access_is_home_away(
	struct op *op, struct principal who, struct account_id owner, bool *ret_is_away);

/* Makes a writable mailbox read-only while the account's home is unavailable, and writable again
 * afterwards. Meanwhile changes fail with ERR_UNAVAILABLE. */
MUST_CHECK struct error *access_follow_home(
	struct op *op, struct principal who, struct access_mailbox *mailbox);

/* Reads the current rights on another user's mailbox. The caller must stop reading it when
 * ACCESS_READ is no longer allowed. ERR_NOT_FOUND: the mailbox is gone. */
MUST_CHECK struct error *access_refresh(
	struct op *op, struct principal who, struct access_mailbox *mailbox);

/* Reads the rights on the mailbox that has the given owner and id. ERR_NOT_FOUND: there is no such
 * mailbox. */
MUST_CHECK struct error *access_find_id(
	struct op *op, struct principal who, struct access_mailbox *inout_mailbox);

/* Lists the owner's mailboxes that the principal may list, and the access to each (`ret_access` may
 * be NULL). The list is empty for another user's account that is removed or damaged. */
MUST_CHECK struct error *access_list(struct op *op, struct principal who, struct account_id owner,
	struct mailbox_list *ret_list, struct access_mailbox **ret_access);
/* Like access_list(), but lists only the mailboxes that `choice` selects. In another user's
 * account, `has_children` then counts only the selected mailboxes. */
MUST_CHECK struct error *access_list_chosen(struct op *op, struct principal who,
	struct account_id owner, struct mailbox_choice choice, struct mailbox_list *ret_list,
	struct access_mailbox **ret_access);
