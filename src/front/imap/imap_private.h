#pragma once

/* What the commands of a session share. Included only inside front/imap. */

#include "users/access/access.h"
#include "front/imap/imap.h"
#include "front/imap/parse/imap_framer.h"
#include "front/imap/parse/imap_parser.h"
#include "front/imap/imap_registry.h"
#include "front/imap/imap_view.h"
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
	struct buf *out;              /* of the step in hand */
	struct imap_backlog *backlog; /* not NULL: a literal is half sent */

	enum imap_state state;
	struct account_id account;

	/* Selected: */
	struct imap_view *view;
	struct access_mailbox selected; /* the rights are refreshed with each command */
	struct imap_seen seen;

	/* What the client has enabled, once and for all (RFC 5161). */
	bool has_condstore, has_qresync, has_rev2, has_utf8, has_uidonly, has_metadata;
	uint64_t metadata_told; /* changes of metadata up to here have been told */
	uint64_t metadata_own;  /* but for this one, which is the client's */

	/* IDLE or a SASL exchange: the tag to answer. Heap. */
	struct slice dialog_tag;
	void *dialog;
	bool is_idle;

	struct live_search *live;   /* searches that are kept up to date; heap */
	struct imap_notify *notify; /* NULL: news comes behind commands; heap */
	unsigned unwanted_events; /* enum notify_event: what it hears not of the selected mailbox */

	enum step next_step; /* what the dispatcher returns after the answer */
};

/* UTF-8 names on the wire? */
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
/* Says BYE for a command whose outcome is unknown; the caller closes the session. */
void imap_write_uncertain(struct op *op, struct imap_session *session, const struct error *err);
/* The same for a command that failed because the store is unavailable. */
void imap_write_outage(struct op *op, struct imap_session *session, const struct error *err);
void imap_write_bad(struct imap_session *session, struct slice tag, const char *text);

/* ---- imap_capability.c ---- */

void imap_write_capabilities(struct imap_session *session);
void imap_enable_metadata(struct imap_session *session);
void imap_enable_qresync(struct imap_session *session);
void imap_enable_rev2(struct imap_session *session);
void imap_enable_uidonly(struct imap_session *session);
void imap_enable_utf8(struct imap_session *session);

/* ---- imap_home.c ---- */

/* If `now` is older than what the session has seen of the mailbox, this releases it, says BYE, and
 * fails. */
MUST_CHECK struct error *imap_check_not_older(
	struct op *op, struct imap_session *session, struct mailbox_id id, struct snapshot *now);

/* The selected mailbox's current snapshot, checked in that way. */
MUST_CHECK struct error *imap_selected_snapshot(
	struct op *op, struct imap_session *session, struct snapshot **ret_now);

/* The untagged OK that says why SELECT is read-only. */
void imap_write_home_away(struct imap_session *session);

/* Makes such a mailbox writable, and says so, once its home is back. */
void imap_notice_home(struct op *op, struct imap_session *session);

/* The text for a change that failed because the account's home is away; else NULL. */
const char *imap_explain_refusal(struct op *op, struct imap_session *session,
	const struct imap_command *row, const struct error *err);

/* ---- imap_name.c ---- */

/* A mailbox name as this client reads it. */
void imap_write_name(struct op *op, struct imap_session *session, struct slice path);

/* ---- imap_mailbox_ref.c: whose mailbox a name means (RFC 2342, RFC 4314) ---- */

extern bool imap_unauthenticate_is_offered;

struct imap_mailbox_ref {
	struct account_id account;
	struct slice prefix; /* of its names as this client sees them; empty: one's own */
	struct slice path;   /* in the account; empty: the root of a namespace */
	struct slice name;   /* as the client gave it */
};

static inline struct access_name imap_access_name(const struct imap_mailbox_ref *place)
{
	return (struct access_name){
		.owner = place->account, .path = place->path, .shown = place->name};
}

/* ERR_NOT_FOUND: nobody's. */
MUST_CHECK struct error *imap_resolve_mailbox(struct op *op, struct imap_session *session,
	struct slice name, struct imap_mailbox_ref *ret_place);

/* The account of imap.shared_account; `prefix` is empty when its mailboxes are shown nowhere. */
MUST_CHECK struct error *imap_shared_root(
	struct op *op, struct imap_session *session, struct imap_mailbox_ref *ret_place);

/* Other users who share something with this one, a thousand at the most. */
MUST_CHECK struct error *imap_sharers(struct op *op, struct imap_session *session,
	struct imap_mailbox_ref **ret_places, size_t *ret_count);

/* Another's mailboxes that one may look up, by their whole names, and one's rights to each. None
 * where the account is gone or damaged: another's damage is not this user's. */
MUST_CHECK struct error *imap_mailboxes_of(struct op *op, struct imap_session *session,
	const struct imap_mailbox_ref *place, struct mailbox_list *ret_list,
	struct access_mailbox **ret_access);

struct imap_found {
	struct imap_mailbox_ref place;
	struct mailbox_status status; /* its path is the whole name */
	struct access_mailbox access;
};

static inline bool imap_is_own(const struct imap_session *session, struct account_id account)
{
	return ID_EQUAL(session->account, account);
}

/* access_find and access_open, by the name that the client uses. */
MUST_CHECK struct error *imap_find(struct op *op, struct imap_session *session, struct slice name,
	enum access_action action, struct imap_found *ret_found);
MUST_CHECK struct error *imap_open(struct op *op, struct imap_session *session, struct slice name,
	bool read_only, struct imap_found *ret_found);

/* The selected mailbox is another's: the rights as they are now. Without "r" it is left, with BYE.
 */
MUST_CHECK struct error *imap_refresh_rights(struct op *op, struct imap_session *session);

/* "lrs…", with the old "c" and "d". */
void imap_write_rights(struct buf *out, unsigned rights);

/* "* MYRIGHTS mailbox lrs" */
void imap_write_myrights(
	struct op *op, struct imap_session *session, struct slice name, unsigned rights);

/* ---- imap_recent.c ---- */

/* Takes the unclaimed messages from this UID on as \Recent; 1 when the mailbox is opened. A session
 * that may write claims them, so that they are recent to no other. */
void imap_recent_take(
	struct op *op, struct imap_session *session, const struct snapshot *now, uint32_t from_uid);

/* "* 3 RECENT", except to an IMAP4rev2 client. */
void imap_recent_write(struct imap_session *session, const struct snapshot *now, bool if_changed);

/* The RECENT of STATUS. */
MUST_CHECK struct error *imap_recent_count(struct op *op, struct imap_session *session,
	const struct access_mailbox *mailbox, const struct mailbox_status *status,
	uint32_t *ret_count);

/* ---- imap_select.c ---- */

/* FLAGS and PERMANENTFLAGS. */
void imap_write_flag_lists(struct imap_session *session, const struct snapshot *snapshot);

/* The same if the snapshot's keywords are not those that the client was last sent. It must precede
 * any FETCH response with flags from that snapshot. */
void imap_announce_keywords(struct imap_session *session, const struct snapshot *snapshot);

/* Forgets the selected mailbox. */
void imap_leave_mailbox(struct imap_session *session);

/* Turns CONDSTORE on, if it is not (RFC 7162 3.1). */
void imap_enable_condstore(struct imap_session *session);

/* "* OK [HIGHESTMODSEQ 42] why": how far the client knows the mailbox. */
void imap_write_highest_modseq(struct imap_session *session, const char *why);

/* ---- imap_sync.c ---- */

/* "* n FETCH (", or "* uid UIDFETCH (" with UIDONLY. */
void imap_write_fetch_start(struct imap_session *session, uint32_t sequence, uint32_t uid);

/* "UID 7" and "MODSEQ (42)", as FETCH has them. */
void imap_write_uid(struct imap_session *session, uint32_t uid);
void imap_write_modseq(struct imap_session *session, uint64_t modseq);

/* A FETCH that tells of a change names the UID with CONDSTORE (RFC 7162 3.2.4), unless the line
 * begins with it. */
static inline bool imap_names_uid(const struct imap_session *session, bool by_uid)
{
	return (by_uid || session->has_condstore) && !session->has_uidonly;
}

/* The flags that NOTIFY has kept from the client. */
void imap_report_held_back(struct imap_session *session);

/* Brings what the client knows of the selected mailbox up to date. */
MUST_CHECK struct error *imap_sync(struct op *op, struct imap_session *session, bool may_expunge);

/* The same behind what is done, which is no error when the news cannot be had: the next command
 * tells it. False then, and when the mailbox is gone. */
bool imap_sync_done(struct op *op, struct imap_session *session);

/* Brings it to one snapshot. `told`: messages whose flags in that very snapshot the client has
 * heard already; may be NULL. Where an EXPUNGE is due and may not be said, nothing moves. */
void imap_sync_to(struct op *op, struct imap_session *session, struct snapshot *takes,
	bool may_expunge, const struct uid_set *told);

/* "FLAGS (…)" of a message in a snapshot. */
void imap_write_flags(struct imap_session *session, const struct snapshot *snapshot,
	const struct snapshot_message *message);

/* "* n FETCH (FLAGS (…))" with UID and MODSEQ where they belong. */
void imap_write_flag_fetch(struct imap_session *session, const struct snapshot *snapshot,
	uint32_t sequence, const struct snapshot_message *message, bool with_uid);

/* "VANISHED 1:2" or the EXPUNGE lines. */
void imap_write_uid_set(struct imap_session *session, const struct uid_set *uids);

/* ---- imap_status.c ---- */

#define IMAP_STATUS_ITEMS_MAX 32

struct imap_status_items {
	unsigned bits;
};
MUST_CHECK struct error *imap_status_items_parse(
	struct op *op, struct imap_args *args, struct imap_status_items *ret_items);
/* "MESSAGES UIDNEXT" of our own. */
struct imap_status_items imap_status_items_of(struct slice names);
void imap_write_status(struct op *op, struct imap_session *session,
	const struct mailbox_status *status, struct imap_status_items wanted, uint32_t recent);
/* The same for items that a client chose, which may include RECENT. */
MUST_CHECK struct error *imap_answer_status(struct op *op, struct imap_session *session,
	const struct access_mailbox *mailbox, const struct mailbox_status *status,
	struct imap_status_items wanted);

/* ---- imap_quota.c ---- */

/* STORAGE counts in units of 1024 octets (RFC 9208 5.1); what is begun counts whole. */
static inline uint64_t imap_storage_units(uint64_t bytes)
{
	return bytes / 1024 + (bytes % 1024 > 0);
}

/* "(STORAGE 512 MESSAGE 1000)" to the end (RFC 9208 4.1.3). */
MUST_CHECK struct error *imap_quota_parse(
	struct op *op, struct imap_args *args, struct quota_limits *ret_limits);

/* ---- imap_login.c ---- */

/* Ends an IDLE or a SASL exchange that is under way, if one is. */
void imap_free_dialog(struct imap_session *session);

/* " AUTH=…" for each way to sign in. */
void imap_write_mechanisms(struct imap_session *session);

/* ---- imap_progress.c: what a command that takes long says meanwhile (RFC 9585) ---- */

extern uint64_t imap_progress_interval_ms;

struct imap_progress {
	uint64_t told_ns;  /* last, or when it began */
	uint64_t until_ns; /* the end of the step in hand */
};

void imap_progress_begin(struct imap_progress *progress);

/* A step ends when others have to have their turn, or something is to be said. To be asked behind
 * each message that is read. */
void imap_progress_begin_step(struct imap_progress *progress);
bool imap_progress_ends_step(struct imap_session *session, const struct imap_progress *progress);

/* ERR_CANCELLED: nobody waits for the answer. */
MUST_CHECK struct error *imap_progress_check(struct op *op, struct imap_session *session);

/* The two functions above, for a query. */
struct imap_pace {
	struct query_pace pace;
	struct imap_session *session;
	const struct imap_progress *progress;
};

/* Begins a step. */
struct imap_pace imap_pace_begin(struct imap_session *session, struct imap_progress *progress);

/* If it is time to, between two steps. `goal` 0: it is not known. */
void imap_progress_report(struct imap_session *session, const struct imap_args *args,
	struct imap_progress *progress, uint64_t done, uint64_t goal);

/* ---- Handlers ---- */

/* A command that reads much gives its lane to others after so long, and goes on behind them; each
 * step has the operation's whole deadline. */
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
