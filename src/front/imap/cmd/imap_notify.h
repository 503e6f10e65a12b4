#pragma once

/* NOTIFY (RFC 5465): the events that a client wants reported unsolicited. Private to front/imap. */

#include "front/imap/parse/imap_parser.h"
#include "mail/store/mailbox.h"

#define NOTIFY_GROUPS_MAX 20
/* The limit on mailbox names in all groups together. */
#define NOTIFY_NAMES_MAX 1000
/* Every change of the account scans the matching mailboxes, so their number is limited. */
#define NOTIFY_MAILBOXES_MAX 2000
/* The limit on other users with matching mailboxes, since each account is read too. */
#define NOTIFY_OTHERS_MAX 100
/* The limit on new messages whose FETCH items are sent unsolicited. */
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
	struct slice *paths; /* the names after SUBTREE or MAILBOXES */
	size_t path_count;
	struct slice items; /* the FETCH items for each new message; may be empty */
};

struct notify_request {
	bool is_none, wants_status;
	struct notify_group groups[NOTIFY_GROUPS_MAX];
	size_t group_count;
	size_t name_count;
};

/* Parses from the space before SET or NONE to the end of the command. */
MUST_CHECK struct error *imap_notify_parse(
	struct op *op, struct imap_args *args, struct notify_request *ret_request);

/* ---- imap_notify.c ---- */

struct imap_session;
struct imap_notify;

/* Ends all notifications. */
void imap_notify_end(struct imap_session *session);
void imap_notify_free(struct imap_notify *notify);

/* Does NOTIFY cover any mailbox of this other account? */
bool imap_notify_watches(const struct imap_session *session, struct account_id account);

/* Are the selected mailbox's changes reported immediately? *ret_may_expunge: expunges too. */
bool imap_notify_reports_selected(const struct imap_session *session, bool *ret_may_expunge);

/* Has the client asked for no events of the selected mailbox? Then IDLE reports none either (RFC
 * 5465 4). */
bool imap_notify_silences_idle(const struct imap_session *session);

/* Write FETCH responses for messages that are new in a snapshot. The first uses the items that
 * NOTIFY asked for, if any; the second takes an item list as text. */
void imap_notify_added(struct op *op, struct imap_session *session, const struct snapshot *now,
	const struct uid_set *added);
void imap_notify_fetch(struct op *op, struct imap_session *session, const struct snapshot *now,
	const struct uid_set *added, struct slice items);

/* Call this when an existing mailbox is deselected. imap_notify_report() then reports the mailbox's
 * unreported changes as for any other mailbox. */
void imap_notify_leave(struct imap_session *session);
bool imap_notify_has_left(const struct imap_session *session);

/* The first function tells whether NOTIFY covers any metadata. The second tells whether it covers
 * that of one mailbox, or of the server for NULL. */
bool imap_notify_wants_metadata(const struct imap_session *session);
bool imap_notify_means_metadata(
	const struct imap_session *session, const struct mailbox_status *status);

/* Reports the changes of mailboxes other than the selected one. */
MUST_CHECK struct error *imap_notify_report(struct op *op, struct imap_session *session);
