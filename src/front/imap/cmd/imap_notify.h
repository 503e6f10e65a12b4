#pragma once

/* What a client wants to hear of without asking (RFC 5465). Included only inside front/imap. */

#include "front/imap/parse/imap_parser.h"
#include "mail/store/mailbox.h"

#define NOTIFY_GROUPS_MAX 20
/* Of all groups together. */
#define NOTIFY_NAMES_MAX 1000
/* More would be looked through at each change of the account. */
#define NOTIFY_MAILBOXES_MAX 2000
/* Other users whose mailboxes are meant: each is looked at too. */
#define NOTIFY_OTHERS_MAX 100
/* New messages of which items are told by themselves. */
#define NOTIFY_ADDED_MAX 500

enum notify_filter {
	NOTIFY_SELECTED,
	NOTIFY_SELECTED_DELAYED, /* EXPUNGE waits for a command */
	NOTIFY_INBOXES,
	NOTIFY_PERSONAL,
	NOTIFY_SUBSCRIBED,
	NOTIFY_SUBTREE,
	NOTIFY_MAILBOXES,
};

enum notify_event {
	NOTIFY_MESSAGE_NEW = 1 << 0,
	NOTIFY_MESSAGE_EXPUNGE = 1 << 1,
	NOTIFY_FLAG_CHANGE = 1 << 2,
	NOTIFY_MAILBOX_NAME = 1 << 3,
	NOTIFY_SUBSCRIPTION_CHANGE = 1 << 4,
	NOTIFY_MAILBOX_METADATA = 1 << 5,
	NOTIFY_SERVER_METADATA = 1 << 6,
};
#define NOTIFY_OF_MESSAGES (NOTIFY_MESSAGE_NEW | NOTIFY_MESSAGE_EXPUNGE | NOTIFY_FLAG_CHANGE)

struct notify_group {
	enum notify_filter filter;
	unsigned events;     /* 0: NONE */
	struct slice *paths; /* of SUBTREE and MAILBOXES */
	size_t path_count;
	struct slice items; /* what FETCH would be asked for of each new message; empty: nothing */
};

struct notify_request {
	bool is_none, wants_status;
	struct notify_group groups[NOTIFY_GROUPS_MAX];
	size_t group_count;
	size_t name_count;
};

/* From the space before SET or NONE to the end. */
MUST_CHECK struct error *imap_notify_parse(
	struct op *op, struct imap_args *args, struct notify_request *ret_request);

/* ---- imap_notify.c ---- */

struct imap_session;
struct imap_notify;

/* Nothing is told any more. */
void imap_notify_end(struct imap_session *session);
void imap_notify_free(struct imap_notify *notify);

/* Is anything told of this other user's mailboxes? */
bool imap_notify_watches(const struct imap_session *session, struct account_id account);

/* Is the selected mailbox's news told at once? *ret_may_expunge: expunges too. */
bool imap_notify_reports_selected(const struct imap_session *session, bool *ret_may_expunge);

/* Has the client said that it wants none of them? Then IDLE has none either (RFC 5465 4). */
bool imap_notify_silences_idle(const struct imap_session *session);

/* FETCH lines of messages that are new in a snapshot: with what NOTIFY asked for, if it did, or
 * with these items, kept as text. */
void imap_notify_added(struct op *op, struct imap_session *session, const struct snapshot *now,
	const struct uid_set *added);
void imap_notify_fetch(struct op *op, struct imap_session *session, const struct snapshot *now,
	const struct uid_set *added, struct slice items);

/* The selected mailbox, still there, becomes one of the others: what the client has not heard of it
 * yet is told as theirs is, when imap_notify_report is called. */
void imap_notify_leave(struct imap_session *session);
bool imap_notify_has_left(const struct imap_session *session);

/* Is anything told of changed metadata; and of that of this mailbox, or (NULL) of the server's? */
bool imap_notify_wants_metadata(const struct imap_session *session);
bool imap_notify_means_metadata(
	const struct imap_session *session, const struct mailbox_status *status);

/* What has become of other mailboxes. */
MUST_CHECK struct error *imap_notify_report(struct op *op, struct imap_session *session);
