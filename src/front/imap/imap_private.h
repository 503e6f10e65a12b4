#pragma once

/* The session's state and the functions that commands share. Private to front/imap. */

#include "users/access/access.h"
#include "front/imap/imap.h"
#include "front/imap/parse/imap_framer.h"
#include "front/imap/parse/imap_parser.h"
#include "front/imap/imap_registry.h"
#include "front/imap/imap_view.h"
#include "mail/store/content/read_ahead.h"
#include "search/query/scope.h"

/* The newest state of the last selected mailbox that the client may have been shown. */
struct imap_seen {
	struct mailbox_id mailbox;
	uint32_t uidvalidity, uidnext;
	uint64_t modseq;
};

struct imap_session {
	struct session *session;
	struct mail_store *store;
	struct accounts *accounts;
	struct search *search;
	struct buf *out;              /* the current step's output */
	struct imap_backlog *backlog; /* not NULL: a literal is half sent */

	enum imap_state state;
	struct account_id account;

	/* The following members describe the selected mailbox. */
	struct imap_view *view;
	struct access_mailbox selected; /* the rights are refreshed with each command */
	struct imap_seen seen;
	struct reading_run fetched;

	/* Extensions that the client has enabled, for the rest of the session (RFC 5161). */
	bool has_condstore, has_qresync, has_rev2, has_utf8, has_uidonly, has_metadata;
	uint64_t metadata_reported; /* metadata changes are reported up to this MODSEQ */
	uint64_t metadata_own;      /* the MODSEQ of the client's own change, not to be reported */

	/* The tag of an IDLE or a SASL exchange in progress. On the heap. */
	struct slice dialog_tag;
	void *dialog;
	bool is_idle;

	struct live_search *live;   /* the searches that are kept up to date; on the heap */
	struct imap_notify *notify; /* on the heap; NULL: updates only follow commands */
	unsigned unwanted_events;   /* enum notify_event: suppressed for the selected mailbox */

	enum step next_step; /* what the dispatcher returns after the response */
};

/* Are mailbox names UTF-8 on the wire? */
static inline bool imap_speaks_utf8(const struct imap_session *session)
{
	return session->has_rev2 || session->has_utf8;
}

static inline struct imap_context *imap_context(struct imap_session *session)
{
	return session_context(session->session);
}

static inline struct principal imap_principal(const struct imap_session *session)
{
	return (struct principal){.account = session->account,
		.store = session->store,
		.accounts = session->accounts};
}

/* ---- imap_answers.c ---- */

void imap_write_ok(struct imap_session *session, const struct imap_args *args, struct slice name);
void imap_write_error(struct op *op, struct imap_session *session, const struct imap_args *args,
	const struct error *err);
/* Writes BYE for a command whose outcome is unknown. The caller closes the session. */
void imap_write_uncertain(struct op *op, struct imap_session *session, const struct error *err);
/* Writes BYE for a command that failed because the store is unavailable. */
void imap_write_outage(struct op *op, struct imap_session *session, const struct error *err);
void imap_write_bad(struct imap_session *session, struct slice tag, const char *text);

/* ---- imap_capability.c ---- */

extern const char *imap_hidden_capabilities;
MUST_CHECK struct error *imap_check_hidden_capabilities(struct op *op, struct slice names);
void imap_write_capabilities(struct imap_session *session);
void imap_enable_metadata(struct imap_session *session);
void imap_enable_qresync(struct imap_session *session);
void imap_enable_rev2(struct imap_session *session);
void imap_enable_uidonly(struct imap_session *session);
void imap_enable_utf8(struct imap_session *session);

/* ---- imap_home.c ---- */

/* If `now` is older than what the session has seen of the mailbox, this releases `now`, writes BYE,
 * and fails. */
MUST_CHECK struct error *imap_check_not_older(
	struct op *op, struct imap_session *session, struct mailbox_id id, struct snapshot *now);

/* Returns the selected mailbox's current snapshot, after imap_check_not_older(). */
MUST_CHECK struct error *imap_selected_snapshot(
	struct op *op, struct imap_session *session, struct snapshot **ret_now);

/* Writes the untagged OK that says that SELECT is read-only because the account's home is
 * unavailable. */
void imap_write_home_away(struct imap_session *session);

/* If the selected mailbox was read-only because its home was unavailable, and the home is back,
 * this makes the mailbox writable and tells the client. */
void imap_notice_home(struct op *op, struct imap_session *session);

/* Returns the text for a change that failed because the account's home is unavailable, or else
 * NULL. */
const char *imap_explain_refusal(struct op *op, struct imap_session *session,
	const struct imap_command *row, const struct error *err);

/* ---- imap_name.c ---- */

/* Writes a mailbox name in this client's encoding. */
void imap_write_name(struct op *op, struct imap_session *session, struct slice path);

/* ---- imap_mailbox_ref.c: resolving mailbox names to accounts (RFC 2342, RFC 4314) ---- */

extern bool imap_unauthenticate_is_offered;

struct imap_mailbox_ref {
	struct account_id account;
	struct slice prefix; /* of the account's mailbox names; empty: the user's own account */
	struct slice path;   /* in the account; empty: the root of a namespace */
	struct slice name;   /* as the client gave it */
};

static inline struct access_name imap_access_name(const struct imap_mailbox_ref *place)
{
	return (struct access_name){
		.owner = place->account, .path = place->path, .shown = place->name};
}

/* ERR_NOT_FOUND: the name is in no account that the client may know of. */
MUST_CHECK struct error *imap_resolve_mailbox(struct op *op, struct imap_session *session,
	struct slice name, struct imap_mailbox_ref *ret_place);

/* Returns the account of imap.shared_account. `prefix` is empty if there is no shared namespace. */
MUST_CHECK struct error *imap_shared_root(
	struct op *op, struct imap_session *session, struct imap_mailbox_ref *ret_place);

/* Lists the other users who share a mailbox with this one, up to a thousand. */
MUST_CHECK struct error *imap_sharers(struct op *op, struct imap_session *session,
	struct imap_mailbox_ref **ret_places, size_t *ret_count);

/* Lists another account's mailboxes that this user may look up, by their full names, with the
 * rights to each. An account that is removed or damaged lists nothing, so that its damage does not
 * fail this user's command. */
MUST_CHECK struct error *imap_mailboxes_of(struct op *op, struct imap_session *session,
	const struct imap_mailbox_ref *place, struct mailbox_list *ret_list,
	struct access_mailbox **ret_access);

struct imap_found {
	struct imap_mailbox_ref place;
	struct mailbox_status status; /* its path is the full name */
	struct access_mailbox access;
};

static inline bool imap_is_own(const struct imap_session *session, struct account_id account)
{
	return ID_EQUAL(session->account, account);
}

/* These wrap access_find() and access_open(), and take the name that the client uses. */
MUST_CHECK struct error *imap_find(struct op *op, struct imap_session *session, struct slice name,
	enum access_action action, struct imap_found *ret_found);
MUST_CHECK struct error *imap_open(struct op *op, struct imap_session *session, struct slice name,
	bool read_only, struct imap_found *ret_found);

/* Reloads the rights to a selected mailbox of another account. If "r" was revoked, the session ends
 * with BYE. */
MUST_CHECK struct error *imap_refresh_rights(struct op *op, struct imap_session *session);

/* Writes the rights as "lrs…", including the obsolete "c" and "d". */
void imap_write_rights(struct buf *out, unsigned rights);

/* Writes "* MYRIGHTS mailbox lrs". */
void imap_write_myrights(
	struct op *op, struct imap_session *session, struct slice name, unsigned rights);

/* ---- imap_recent.c ---- */

/* Makes the unclaimed messages from `from_uid` on \Recent; `from_uid` is 1 when the mailbox is
 * opened. A session that may write claims the messages, so that they are not recent to any other
 * session. */
void imap_recent_take(
	struct op *op, struct imap_session *session, const struct snapshot *now, uint32_t from_uid);

/* Writes "* 3 RECENT", except to an IMAP4rev2 client. */
void imap_recent_write(struct imap_session *session, const struct snapshot *now, bool if_changed);

/* Counts the messages for the RECENT item of STATUS. */
MUST_CHECK struct error *imap_recent_count(struct op *op, struct imap_session *session,
	const struct access_mailbox *mailbox, const struct mailbox_status *status,
	uint32_t *ret_count);

/* ---- imap_select.c ---- */

/* Writes FLAGS and PERMANENTFLAGS. */
void imap_write_flag_lists(struct imap_session *session, const struct snapshot *snapshot);

/* Writes the flag lists if the snapshot's keywords differ from those that the client was last sent.
 * This must precede any FETCH response with flags from that snapshot. */
void imap_announce_keywords(struct imap_session *session, const struct snapshot *snapshot);

void imap_leave_mailbox(struct imap_session *session);

/* Enables CONDSTORE, unless it is enabled already (RFC 7162 3.1). */
void imap_enable_condstore(struct imap_session *session);

/* Writes "* OK [HIGHESTMODSEQ 42] why", with the MODSEQ up to which the client is up to date. */
void imap_write_highest_modseq(struct imap_session *session, const char *why);

/* ---- imap_sync.c ---- */

/* Writes "* n FETCH (", or "* uid UIDFETCH (" with UIDONLY. */
void imap_write_fetch_start(struct imap_session *session, uint32_t sequence, uint32_t uid);

/* These two functions write the FETCH items "UID 7" and "MODSEQ (42)". */
void imap_write_uid(struct imap_session *session, uint32_t uid);
void imap_write_modseq(struct imap_session *session, uint64_t modseq);

/* Must a FETCH response that reports a change include the UID? With CONDSTORE it must (RFC 7162
 * 3.2.4), unless the line is a UIDFETCH, which begins with it. */
static inline bool imap_names_uid(const struct imap_session *session, bool by_uid)
{
	return (by_uid || session->has_condstore) && !session->has_uidonly;
}

/* Reports the flag changes that NOTIFY has suppressed. */
void imap_report_held_back(struct imap_session *session);

/* Reports the selected mailbox's changes to the client. */
MUST_CHECK struct error *imap_sync(struct op *op, struct imap_session *session, bool may_expunge);

/* Like imap_sync(), after a command that has succeeded. A failure to read the changes is then not
 * an error, because the next command reports them. Returns false in that case, and if the mailbox
 * is gone. */
bool imap_sync_done(struct op *op, struct imap_session *session);

/* Reports the changes up to one snapshot, and takes the reference to it. `told` may list messages
 * whose flags in that snapshot were already reported. If an EXPUNGE is due but not allowed now, the
 * view stays where it is. */
void imap_sync_to(struct op *op, struct imap_session *session, struct snapshot *takes,
	bool may_expunge, const struct uid_set *told);

/* Writes "FLAGS (…)" for a message in a snapshot. */
void imap_write_flags(struct imap_session *session, const struct snapshot *snapshot,
	const struct snapshot_message *message);

/* Writes "* n FETCH (FLAGS (…))", with UID and MODSEQ where they are required. */
void imap_write_flag_fetch(struct imap_session *session, const struct snapshot *snapshot,
	uint32_t sequence, const struct snapshot_message *message, bool with_uid);

/* Writes a UID set, such as "1:2". */
void imap_write_uid_set(struct imap_session *session, const struct uid_set *uids);

/* ---- imap_status.c ---- */

struct imap_status_items {
	unsigned bits;
};
MUST_CHECK struct error *imap_status_items_parse(
	struct op *op, struct imap_args *args, struct imap_status_items *ret_items);
/* Parses a constant list of items, such as "MESSAGES UIDNEXT". */
struct imap_status_items imap_status_items_of(struct slice names);
void imap_write_status(struct op *op, struct imap_session *session,
	const struct mailbox_status *status, struct imap_status_items wanted, uint32_t recent);
/* Writes the STATUS response for items that a client chose, which may include RECENT. */
MUST_CHECK struct error *imap_answer_status(struct op *op, struct imap_session *session,
	const struct access_mailbox *mailbox, const struct mailbox_status *status,
	struct imap_status_items wanted);

/* ---- imap_quota.c ---- */

/* STORAGE is in units of 1024 octets (RFC 9208 5.1), rounded up. */
static inline uint64_t imap_storage_units(uint64_t bytes)
{
	return bytes / 1024 + (bytes % 1024 > 0);
}

/* Parses "(STORAGE 512 MESSAGE 1000)" and the end of the command (RFC 9208 4.1.3). */
MUST_CHECK struct error *imap_quota_parse(
	struct op *op, struct imap_args *args, struct quota_limits *ret_limits);

/* ---- imap_login.c ---- */

/* Ends an IDLE or a SASL exchange, if one is in progress. */
void imap_free_dialog(struct imap_session *session);

/* Writes " AUTH=…" for each mechanism. */
void imap_write_mechanisms(struct imap_session *session);

/* ---- imap_progress.c: progress responses during long commands (RFC 9585) ---- */

extern uint64_t imap_progress_interval_ms;

struct imap_progress {
	uint64_t told_ns;  /* the last report, or the command's start */
	uint64_t until_ns; /* the end of the current step */
};

void imap_progress_begin(struct imap_progress *progress);

/* A step ends when it has used its time slice, or a progress response is due. Ask
 * imap_progress_ends_step() after each message. */
void imap_progress_begin_step(struct imap_progress *progress);
bool imap_progress_ends_step(struct imap_session *session, const struct imap_progress *progress);

/* ERR_CANCELLED: the client no longer waits for the response. */
MUST_CHECK struct error *imap_progress_check(struct op *op, struct imap_session *session);

/* Applies the step's time limit and imap_progress_check() to a query. */
struct imap_pace {
	struct query_pace pace;
	struct imap_session *session;
	const struct imap_progress *progress;
};

/* Begins a step. */
struct imap_pace imap_pace_begin(struct imap_session *session, struct imap_progress *progress);

/* Writes a progress response if one is due. `goal` is 0 if unknown. */
void imap_progress_report(struct imap_session *session, const struct imap_args *args,
	struct imap_progress *progress, uint64_t done, uint64_t goal);

/* ---- Handlers ---- */

/* A long command yields its worker after this time, and is queued again. Each step gets a full
 * deadline. */
#define IMAP_STEP_NS (5 * NS_PER_S)

#define IMAP_HANDLER(name) \
	struct error *name(struct op *op, struct imap_session *session, struct imap_args *args)

IMAP_HANDLER(imap_append);
IMAP_HANDLER(imap_authenticate);
IMAP_HANDLER(imap_cancelupdate);
IMAP_HANDLER(imap_capability);
IMAP_HANDLER(imap_close);
IMAP_HANDLER(imap_compress);
IMAP_HANDLER(imap_copy);
IMAP_HANDLER(imap_create);
IMAP_HANDLER(imap_delete);
IMAP_HANDLER(imap_deleteacl);
IMAP_HANDLER(imap_enable);
IMAP_HANDLER(imap_examine);
IMAP_HANDLER(imap_expunge);
IMAP_HANDLER(imap_fetch);
IMAP_HANDLER(imap_getacl);
IMAP_HANDLER(imap_getmetadata);
IMAP_HANDLER(imap_getquota);
IMAP_HANDLER(imap_getquotaroot);
IMAP_HANDLER(imap_id);
IMAP_HANDLER(imap_idle);
IMAP_HANDLER(imap_list);
IMAP_HANDLER(imap_listrights);
IMAP_HANDLER(imap_login);
IMAP_HANDLER(imap_logout);
IMAP_HANDLER(imap_lsub);
IMAP_HANDLER(imap_move);
IMAP_HANDLER(imap_myrights);
IMAP_HANDLER(imap_namespace);
IMAP_HANDLER(imap_noop);
IMAP_HANDLER(imap_extension);
IMAP_HANDLER(imap_notify);
IMAP_HANDLER(imap_rename);
IMAP_HANDLER(imap_replace);
IMAP_HANDLER(imap_search);
IMAP_HANDLER(imap_select);
IMAP_HANDLER(imap_setacl);
IMAP_HANDLER(imap_setmetadata);
IMAP_HANDLER(imap_setquota);
IMAP_HANDLER(imap_sort);
IMAP_HANDLER(imap_starttls);
IMAP_HANDLER(imap_status);
IMAP_HANDLER(imap_store);
IMAP_HANDLER(imap_subscribe);
IMAP_HANDLER(imap_thread);
IMAP_HANDLER(imap_unauthenticate);
IMAP_HANDLER(imap_unselect);
IMAP_HANDLER(imap_unsubscribe);
