#pragma once

/* This header is private to jobs/migrate. "The source" is the other IMAP server, also for an
 * export, and "here" is this server. A function with the parameter `ret_of_source` sets it to true
 * if the source has caused the error, and not our own store. */

#include "base/hash_map.h"
#include "jobs/migrate/imap/import.h"
#include "storage/schema/import.h"
#include "mail/store/folders/kept.h"
#include "wire/remote/remote.h"
#include "mail/model/acl.h"

struct import_limits {
	uint64_t message_bytes;
	uint64_t connect_ms;
	uint64_t idle_ms;
	uint64_t give_up_ms;
};
extern struct import_limits import_limits;

/* ---- names.c ---- */

/* The kinds of namespace, in the order of the NAMESPACE response (RFC 2342). */
enum source_space { SPACE_OWN, SPACE_OTHER_USERS, SPACE_SHARED };

/* A view is a folder that shows the mail of other folders, such as Gmail's All Mail. The import
 * takes a message from an \All view only if no ordinary folder has it, and from a \Flagged or
 * \Important view only if no \All view has it either. */
enum source_view { VIEW_NONE, VIEW_ALL, VIEW_MARKED };

struct source_mailbox {
	struct slice key;  /* the mailbox's name in the cursor, and the sort key */
	struct slice raw;  /* the name as the source sends it */
	struct slice name; /* in UTF-8; for an export, our name */
	struct slice own;  /* the name with our separator, before `into` is prefixed */
	struct slice path; /* the destination: here, or for an export there, in UTF-8 */
	uint32_t special_use;
	bool is_selectable;
	bool is_subscribed;
	bool is_chosen;        /* the request's patterns select the mailbox */
	enum source_view view; /* from the attributes; VIEW_NONE if a pattern names the mailbox */
	bool has_all;          /* the mailbox has the attribute \All */
	bool holds_no_mail;    /* Exchange's calendar, contacts or tasks; never chosen */
	enum source_space space;
	struct slice below; /* `own` without the prefix of another namespace */
	const char *fault;  /* why the mailbox cannot be copied, or NULL */
	/* The members below are for an export. `here` is our mailbox. */
	struct mailbox_id here;
	bool is_there;  /* the other server already has the mailbox */
	bool is_paired; /* an earlier import or export linked the two */
};

/* Derives name, path and fault from `raw`. The prefix of a personal namespace is removed. */
void source_name(struct arena *arena, const struct import_request *request,
	const struct imap_namespaces *namespaces, char delimiter, struct source_mailbox *mailbox);

/* Gives each chosen mailbox a valid and unique path. A mailbox that cannot have one gets a
 * fault. */
void source_settle_paths(
	struct op *op, struct arena *arena, struct source_mailbox *mailboxes, size_t count);

/* Returns the name that one of our mailboxes gets on the other server. `own` is the user's
 * namespace there. */
struct slice target_name(struct arena *arena, const struct import_request *request,
	const struct imap_namespace *own, struct slice path);

/* Do the request's patterns select the mailbox? */
bool source_is_chosen(const struct import_request *request, const struct source_mailbox *mailbox);

/* Returns true if a pattern that does not begin with a wildcard selects the mailbox. */
bool source_is_named(const struct import_request *request, const struct source_mailbox *mailbox);

/* Is the mailbox in the namespace of other users, or in a shared one? */
bool source_is_foreign(const struct imap_namespaces *namespaces, struct slice raw);

/* ---- exchange.c ---- */

/* Sets holds_no_mail for the mailboxes of an Exchange server that no pattern names. */
void exchange_mark_folders(
	const struct import_request *request, struct source_mailbox *mailboxes, size_t count);

/* Returns true for the notice that Exchange sends instead of an item that it cannot convert. */
bool exchange_is_placeholder(struct arena *arena, struct slice content);

#define HOLDS_NO_MAIL "it is left out, because it holds Exchange's calendar, contacts or tasks"

/* ---- source.c ---- */

struct gmail_original;
struct importing;

struct source_message {
	uint32_t uid;
	/* Why the message cannot be copied, or NULL. The text is our own and constant, so that a
	 * move can recognise the same fault in its next pass. */
	const char *fault;
	const char *refusal; /* the source's own words for the fault; may be NULL */
	bool is_gone;        /* the message has been expunged since it was listed */
	bool is_unavailable; /* the source has refused the message with a temporary failure */
	bool is_refused;     /* the source has refused the message with another failure */
	uint64_t gmail_id;   /* 0: none */
	const struct gmail_original *original; /* if set, the message's content is not fetched */
	bool has_facts; /* the flags, date and size, which are called its facts, have been read */
	struct slice *flags;
	size_t flag_count;
	struct slice date; /* in IMAP's format */
	uint64_t date_us;  /* set by source_fetch */
	uint64_t size;
	bool has_content;
	struct slice content; /* ptr NULL: the source returned none */
	bool may_lack_nul;    /* a 0x80 in the content may stand for NUL */
};

/* The commands that source_ask_ahead() sends in a pipeline, and their responses, which are kept
 * until they are needed. */
struct asking_ahead {
	/* While this is set, source_ask_strings() sends nothing, and only collects the commands
	 * about this mailbox. */
	const struct source_mailbox *about;
	struct question *questions;
	size_t count;
	struct hash_map answered; /* by command */
};

#define SOURCE_SAMPLES 4

struct source {
	const struct import_request *request;
	struct imap_client_config config;
	struct imap_client *client;       /* NULL: not connected */
	struct arena arena;               /* holds the list and the configuration */
	struct source_mailbox *mailboxes; /* sorted by key */
	size_t count;
	struct imap_namespace own; /* the user's prefix and delimiter */
	struct imap_namespaces namespaces;
	size_t at_once;  /* the largest message that APPEND sends as a non-synchronizing literal */
	bool has_binary; /* RFC 3516 */
	struct slice capabilities;
	size_t foreign_count;          /* shared mailboxes that are not chosen */
	struct source_numbers numbers; /* of the selected mailbox */
	uint32_t exists, recent;       /* the selected mailbox's counts when it was opened */
	const struct source_mailbox *selected;
	bool is_writable;
	/* The last call of source_uids() has set these. `shortfall` is how many messages the source
	 * counts but does not list. `samples` has a few listed UIDs, or zeros, which are fetched to
	 * test for an outage. */
	uint32_t shortfall, samples[SOURCE_SAMPLES];
	struct imap_throttle throttle;
	import_token_getter get_token; /* is called with config.context; may be NULL */
	struct mutex *large_messages;  /* may be NULL */
	bool reads_labels;             /* Gmail's Important and Starred become flags */
	/* The caller sets `gives_up` once import.give_up has passed. A message that cannot be read
	 * then gets a fault even during an outage, and `has_given_up` is set. */
	bool gives_up, has_given_up;
	/* With `is_import`, large messages count against the pool (pool.h), and outage.c checks
	 * every refusal. `is_probing` is set during that check. */
	bool is_import, is_probing;
	bool has_logged_in, has_refused_list;
	atomic_bool *has_served; /* for an import, as in struct import_config */
	struct asking_ahead ahead;
};

/* Connects and lists the mailboxes, unless it is connected already. */
MUST_CHECK struct error *source_open(struct op *op, struct source *source);
void source_close(struct source *source);

/* Replaces a broken connection, and opens the selected mailbox again. The list of mailboxes stays
 * valid. It also fails with ERR_UNAVAILABLE if the mailbox has gone or has been renumbered. */
MUST_CHECK struct error *source_reconnect(struct op *op, struct source *source);

/* Opens the selected mailbox again, as source_reconnect() does. `before` is a copy of the source
 * from when the mailbox was selected. */
MUST_CHECK struct error *source_reselect(
	struct op *op, struct source *source, const struct source *before);

/* Wipes the copy of the password in the connection's configuration. */
void source_forget_password(struct source *source);

/* Returns NULL if there is no such mailbox. */
struct source_mailbox *source_find(const struct source *source, struct slice raw);

int source_compare_keys(const void *left, const void *right);

bool source_offers(const struct source *source, const char *capability);

static inline bool source_is_gmail(const struct source *source)
{
	return source_offers(source, "X-GM-EXT-1");
}

MUST_CHECK struct error *source_sent_malformed(
	struct op *op, const struct source *source, const char *what);

/* A remote mailbox's PERMANENTFLAGS. "\\*" allows any keyword. An empty list: the server sent
 * none. */
struct kept_flags {
	struct arena *arena; /* holds the names */
	struct slice *names;
	size_t count;
};

/* Opens the mailbox, read-only if `kept` is NULL. ERR_NOT_FOUND: the source refuses. */
MUST_CHECK struct error *source_select(struct op *op, struct source *source,
	const struct source_mailbox *mailbox, struct kept_flags *kept, uint32_t *ret_uidvalidity);

/* Fetches the flags, dates and sizes of the messages, whose UIDs the caller has set in ascending
 * order. An expunged message is left without has_facts. */
MUST_CHECK struct error *source_read_facts(
	struct op *op, struct source *source, struct source_message *messages, size_t count);

/* Calls `take` with the flags of each of these messages that still exists, in any order. */
typedef void (*flags_taker)(void *context, const struct imap_fetched *fetched);
MUST_CHECK struct error *source_read_flags(struct op *op, struct source *source,
	const uint32_t *uids, size_t count, flags_taker take, void *context);

/* Sends a command, and returns the strings of the responses named `response`, as
 * imap_strings_parse() gives them, without each response's first string. The result is in the
 * operation's arena. Fails with ERR_NOT_FOUND if the source refuses the command. */
MUST_CHECK struct error *source_ask_strings(struct op *op, struct source *source,
	const char *command, const char *response, struct slice **ret_strings, size_t *ret_count);

/* Fetches the messages' content. The source may send at most `most` bytes in total, plus one more
 * message. */
MUST_CHECK struct error *source_read_content(struct op *op, struct source *source,
	struct source_message *messages, size_t count, size_t most);

/* Parses the message's date into microseconds since 1970. False: it is malformed. */
bool source_date(const struct source_message *message, uint64_t *ret_us);

/* Like source_select, but for writing, and it creates the mailbox if necessary. */
MUST_CHECK struct error *source_make(struct op *op, struct source *source,
	struct source_mailbox *mailbox, struct kept_flags *kept, uint32_t *ret_uidvalidity);

struct outgoing {
	struct slice flags; /* separated by spaces */
	uint64_t date_us;
	struct slice content;
};

/* Appends a message, and returns its APPENDUID, or zeros if the server sends none. ERR_NOT_FOUND:
 * the server refused it. After any other error, it may have been stored. */
MUST_CHECK struct error *source_append(struct op *op, struct source *source,
	const struct source_mailbox *mailbox, const struct outgoing *message,
	uint32_t *ret_uidvalidity, uint32_t *ret_uid);

/* ---- outage.c ---- */

enum refused_thing { REFUSED_COMMAND, REFUSED_MAILBOX, REFUSED_MESSAGE };

/* Checks whether a refusal is part of an outage, and fails with ERR_UNAVAILABLE if the source also
 * refuses commands that worked before. Otherwise the caller must repeat its command once, because
 * an outage may just have ended. Only an import may call this. */
MUST_CHECK struct error *source_rule_out_outage(
	struct op *op, struct source *source, enum refused_thing thing, const char *refusal);

/* Like imap_client_command(), but after a refusal an import calls source_rule_out_outage() and
 * repeats the command. */
MUST_CHECK struct error *source_command(struct op *op, struct source *source,
	enum refused_thing thing, struct slice command, imap_visitor visit, void *context);

/* Returns `err`, or ERR_UNAVAILABLE if `err` is a refused login or LIST that an outage explains.
 * The source must be closed. */
MUST_CHECK struct error *import_judge_login(
	struct op *op, struct importing *importing, struct error *err);

/* ---- source_uids.c ---- */

/* Returns the selected mailbox's UIDs in ascending order, in the operation's arena. The caller must
 * report source->shortfall, and must not treat a missing UID as expunged while the shortfall is
 * nonzero. */
MUST_CHECK struct error *source_uids(
	struct op *op, struct source *source, uint32_t **ret_uids, size_t *ret_count);

/* Returns a finding's text, such as "the source counts 3 more messages than it lists". */
const char *source_shortfall_text(struct arena *arena, uint32_t shortfall);

/* Has the message been expunged from the selected mailbox? False if the source does not say. */
MUST_CHECK struct error *source_has_lost(
	struct op *op, struct source *source, uint32_t uid, bool *ret_has);

/* ---- source_fetch.c ---- */

/* Like source_read_facts(), but a message that the source refuses, or at which it drops the
 * connection, gets a fault. The other messages are still read. */
MUST_CHECK struct error *source_fetch_facts(
	struct op *op, struct source *source, struct source_message *messages, size_t count);

struct source_taker {
	const struct uid_set *known; /* UIDs whose content is not fetched; may be NULL */
	/* Receives each message once, in order. A call has either several messages with their
	 * content and date, or a single message that has a fault, has an original or is known. The
	 * messages are valid only during the call. */
	struct error *(*take)(
		struct op *op, void *context, const struct source_message *messages, size_t count);
	void *context;
	bool has_failed; /* result: the error came from `take` or `find_original` */
	/* May set message->original, from the message's facts. May be NULL. */
	struct error *(*find_original)(
		struct op *op, void *context, struct source_message *message);
};

/* Reads these messages of the selected mailbox, BATCH_BYTES at a time. */
MUST_CHECK struct error *source_fetch(struct op *op, struct source *source, const uint32_t *uids,
	size_t count, struct source_taker *taker);

/* ---- census.c ---- */

/* One message in one folder. Sightings with the same id are the same mail, except that 0 means an
 * unknown id. */
struct sighting {
	uint64_t id;
	uint32_t uid;
	uint32_t folder; /* an index into census.folders */
};

struct census_folder {
	struct slice raw;
	enum source_view view;
	bool is_bin; /* Trash or Junk, which an \All folder may leave out */
	uint32_t uidvalidity, uidnext, exists;
};

/* Records which folders have each of the user's messages. The census outlasts the connection.
 * Zero-initialise it. */
struct census {
	uint64_t taken_ns; /* 0: it has not been taken */
	struct arena arena;
	struct census_folder *folders;
	size_t folder_count;
	struct sighting *sightings; /* on the heap, sorted by id */
	size_t count;
};

/* Fills the census from all of the user's folders. This changes the selected mailbox. */
MUST_CHECK struct error *census_take(struct op *op, struct source *source, struct census *census);

/* Frees the census, and resets it to zero. */
void census_forget(struct census *census);

/* Returns the number of sightings with this id. */
size_t census_find(const struct census *census, uint64_t id, const struct sighting **ret_first);

/* Removes from the selected view's UIDs the messages that are also in another folder, and counts
 * them in *ret_elsewhere. It also removes the messages that have arrived since the census. If
 * `done` is not NULL, it is an import that has finished the other folders, and a message that it
 * has missed in them is not removed. */
MUST_CHECK struct error *census_keep_own(struct op *op, struct census *census,
	const struct source *source, const struct importing *done, uint32_t *uids,
	size_t *inout_count, size_t *ret_elsewhere);

/* Records that a message of the current mailbox has been reported as failed, so that
 * census_keep_own() does not treat the message as missed. */
void census_note_failure(struct op *op, struct importing *importing, uint32_t uid);

/* Removes from the work's UIDs the messages that were imported from another view, because release
 * 0.6.0 copied views like folders. Adds their number to *inout_elsewhere. */
MUST_CHECK struct error *census_drop_imported(
	struct op *op, struct importing *importing, size_t *inout_elsewhere);

/* Sets *ret_is if the mailbox is a view, all of whose mail is in the user's other folders. This
 * changes the selected mailbox. */
MUST_CHECK struct error *source_is_view(
	struct op *op, struct source *source, const struct source_mailbox *mailbox, bool *ret_is);

/* ---- source_ahead.c ---- */

/* Lets source_ask_strings() skip a command. Returns true if the command was only collected for the
 * pipeline, or its response is already known. */
bool source_knows_answer(struct source *source, const char *command, const char *response,
	struct slice **ret_strings, size_t *ret_count);

/* Asks for the status and the details of all chosen mailboxes, in a few round trips. */
MUST_CHECK struct error *source_ask_ahead(struct op *op, struct source *source);

/* Counts the messages that an import will process. A mailbox whose STATUS is refused counts as
 * empty, so the result is good only for showing progress. */
MUST_CHECK struct error *source_count_messages(
	struct op *op, struct source *source, uint64_t *ret_count);

struct source_status {
	struct source_numbers numbers;
	uint32_t exists;
};

/* Returns true if source_ask_ahead() got the mailbox's UIDVALIDITY, UIDNEXT, MESSAGES and
 * HIGHESTMODSEQ, and all equal those of `before`. */
bool source_is_unchanged(struct op *op, struct source *source, const struct source_mailbox *mailbox,
	struct source_status before);

/* ---- records.c ---- */

/* Returns the id of a remote mailbox's records, a hash of the host, the user, the mailbox and
 * `into`. Imports and exports share the records, unless `into` is set. */
struct uuid record_id(const struct import_request *request, bool is_export, struct slice raw);

struct record_source {
	struct uuid id;
	struct imported_source source;
};

/* Lists the account's remote mailboxes, sorted by id. A damaged entry has only its id. */
MUST_CHECK struct error *record_sources(struct op *op, struct mail_store *store,
	struct account_id account, struct record_source **ret_sources, size_t *ret_count);

MUST_CHECK struct error *record_find_source(struct op *op, struct mail_store *store,
	struct account_id account, struct uuid id, bool *ret_found,
	struct imported_source *ret_source);
/* Writes a remote mailbox's record. The recorded rights are kept unless source->has_rights is
 * set. */
MUST_CHECK struct error *record_put_source(struct op *op, struct mail_store *store,
	struct account_id account, struct uuid id, const struct imported_source *source);

struct record {
	uint32_t source_uidvalidity, source_uid;
	struct imported_message message;
};

/* Returns the idempotency key for one message of one remote mailbox. With it, the account
 * recognises a repeated append for as long as it keeps such keys. */
struct slice record_idempotency_key(struct arena *arena, struct account_id account, struct uuid id,
	const struct record *record);

MUST_CHECK struct error *record_find(struct op *op, struct mail_store *store,
	struct account_id account, struct uuid id, uint32_t uidvalidity, uint32_t uid,
	bool *ret_found, struct imported_message *ret_message);
MUST_CHECK struct error *record_put(struct op *op, struct mail_store *store,
	struct account_id account, struct uuid id, const struct record *records, size_t count);

MUST_CHECK struct error *record_remove(struct op *op, struct mail_store *store,
	struct account_id account, struct uuid id, const struct record *record);

/* record_each calls this for each message of a remote mailbox, in ascending order. */
typedef struct error *(*record_visitor)(struct op *op, void *context, const struct record *record);
MUST_CHECK struct error *record_each(struct op *op, struct mail_store *store,
	struct account_id account, struct uuid id, record_visitor visit, void *context);

/* ---- import_batch.c, compare.c ---- */

/* The state of the mailbox that is being imported, exported or compared. */
struct mailbox_work {
	const struct source_mailbox *from; /* NULL: none */
	struct uuid record;
	uint32_t uidvalidity;
	struct mailbox_id target;
	bool is_target_new;            /* this import has created the target */
	bool is_first;                 /* the mailbox had no record before this step opened it */
	bool keeps_uids;               /* the target still has the source's UIDs */
	struct source_numbers numbers; /* as they were when the mailbox was opened */
	struct arena arena;            /* holds the members below */
	uint32_t *uids;                /* the source's UIDs to process, ascending */
	size_t uid_count;
	size_t next;
	/* The ERR_LIMIT, such as a full quota, that has ended the last batch early, or NULL. */
	const char *reached_limit;
	/* In an import from Gmail, maps a message id to a recent copy in the target that has no
	 * record. */
	struct hash_map unrecorded;
	struct uid_set known; /* in an import: those of `uids` that were imported earlier */
	/* The members below are for an export. `uids` are then our UIDs, except in a comparison,
	 * where they are the other server's. */
	const uint32_t *ours; /* in a comparison: our UID for each of `uids` */
	/* The remote messages without a record, as lists of struct unclaimed by size and date. */
	struct hash_map unclaimed;
	struct kept_flags kept;
	struct keyword_set left_behind; /* keywords already reported as unsupported */
};

struct sync_state {
	bool is_prepared;
	struct arena arena;
	struct hash_map vanished; /* by SHA-256: lists of struct vanished */
};

struct importing {
	struct import_config config;
	struct import_request request; /* its strings are in `arena` */
	struct source source;
	struct arena arena;              /* holds the request */
	struct source_mailbox *outgoing; /* our mailboxes, sorted by key; NULL: not listed yet */
	size_t outgoing_count;
	struct mailbox_work work;
	struct sync_state sync;
	struct census census;
	struct hash_map failures;  /* see census_note_failure */
	atomic_bool has_served;    /* used unless config.has_served is set */
	uint64_t failing_since_ns; /* when the source's current outage began; 0: there is none */
	uint64_t failed_before_ns; /* how long the source had failed before failing_since_ns */
	/* The step compares this time with import.give_up instead of the clock, so that its
	 * decision to give up cannot change halfway. */
	uint64_t step_began_ns;
};

/* Opens the target mailbox, and finds the messages that were imported earlier. */
MUST_CHECK struct error *import_batch_begin(
	struct op *op, struct importing *importing, struct import_report *report);

/* Imports a batch of messages whose content has been fetched. It adds to *inout_done the number of
 * leading messages that are finished, also after an error. */
MUST_CHECK struct error *import_batch(struct op *op, struct importing *importing,
	const struct source_message *messages, size_t count, struct import_report *report,
	size_t *inout_done);
MUST_CHECK struct error *import_batch_end(
	struct op *op, struct importing *importing, struct import_report *report);

MUST_CHECK struct error *compare_batch(struct op *op, struct importing *importing,
	const struct source_message *messages, size_t count, struct import_report *report);

/* Returns the message's flags and keywords that can be stored, as a flag list. */
struct slice import_flag_names(struct arena *arena, const struct source_message *message);

/* ---- gmail.c ---- */

/* A message here that was imported under another of its Gmail labels. */
struct gmail_original {
	struct imported_message record;
	struct message_id id;
};

/* Returns true if a Gmail message with several labels is downloaded once, and copied here for its
 * other labels. */
bool gmail_shares_content(const struct importing *importing);

/* Fills work.unrecorded with the copies that an interrupted run has made but not recorded.
 * `recorded` has the target's UIDs that have a record. */
MUST_CHECK struct error *gmail_find_unrecorded(
	struct op *op, struct importing *importing, const struct uid_set *recorded);

MUST_CHECK struct error *gmail_find_original(
	struct op *op, struct importing *importing, struct source_message *message);

/* Imports a message by copying message->original, without a download. */
MUST_CHECK struct error *gmail_copy(struct op *op, struct importing *importing,
	const struct source_message *message, struct import_report *report);

/* ---- sync.c ---- */

/* Finds the imported messages that have vanished from their mailboxes at the source. It changes the
 * selected mailbox. */
MUST_CHECK struct error *sync_prepare(
	struct op *op, struct importing *importing, bool *ret_of_source);

/* Adds a record of the current mailbox from an earlier UIDVALIDITY to the vanished messages, unless
 * it is already among them. */
void sync_note_renumbered(struct importing *importing, const struct record *record);

/* Discards the result of sync_prepare(). */
void sync_reset(struct importing *importing);

/* Applies the flag changes of a message that was imported earlier. */
MUST_CHECK struct error *sync_flags(struct op *op, struct importing *importing,
	const struct source_message *message, struct import_report *report);

/* If a new message has the content of a vanished message, moves the vanished message's local copy
 * and sets *ret_is_done. */
MUST_CHECK struct error *sync_move(struct op *op, struct importing *importing,
	const struct source_message *message, struct slice sha256, struct import_report *report,
	bool *ret_is_done);

/* Expunges the local copy of a vanished message with this SHA-256. A folder that keeps its UIDs
 * needs this instead of sync_move(), because it imports a moved message again. */
MUST_CHECK struct error *sync_remove_moved(struct op *op, struct importing *importing,
	struct slice sha256, struct import_report *report);

/* Removes from INBOX the messages that have left Gmail's inbox and kept a label. Call it after the
 * last mailbox. */
MUST_CHECK struct error *sync_archived(
	struct op *op, struct importing *importing, struct import_report *report);

/* ---- details.c ---- */

/* A folder's ACL and METADATA at the source. Each array holds pairs of a name and a value. */
struct folder_details {
	struct slice name; /* for the report */
	bool has_acl, has_metadata;
	bool is_foreign; /* the logged-in user does not own the folder */
	struct slice *acl, *metadata;
	size_t acl_count, metadata_count;
	/* The import's current mailbox; NULL for a move, which keeps all names. */
	const struct mailbox_work *work;
};

enum details_mode {
	DETAILS_ADD,     /* entries that exist only here are kept */
	DETAILS_MIRROR,  /* entries that exist only here are removed */
	DETAILS_COMPARE, /* nothing changes */
	DETAILS_CHECK,   /* nothing changes, and only what could not be stored is reported */
};

/* Reads a mailbox's ACL and METADATA, or the account's private entries if `mailbox` is NULL. It
 * reports what the source refuses. */
MUST_CHECK struct error *details_read(struct op *op, struct source *source,
	const struct source_mailbox *mailbox, struct import_report *report,
	struct folder_details *ret_details);

/* Applies the details to `folder`, or to the account if `folder` is NULL. It reports entries that
 * differ or cannot be stored. */
MUST_CHECK struct error *details_apply(struct op *op, const struct import_config *config,
	const struct source *source, const struct folder_details *details,
	const struct mailbox_status *folder, enum details_mode mode, struct import_report *report);

/* ---- grantees.c, rights.c ---- */

/* Finds the local grantee for a name in the source's ACL. *ret_entry has no rights, and has the
 * owner's account if the name needs no entry. `earlier` is the name's entry from the last run, or
 * NULL. Fails with ERR_INVALID or ERR_DENIED if the name is unknown or in doubt. */
MUST_CHECK struct error *grantee_find(struct op *op, const struct import_config *config,
	const struct import_request *request, const struct folder_details *details,
	struct slice name, const struct acl_entry *earlier, struct acl_entry *ret_entry);

/* Applies the folder's ACL for details_apply(). With DETAILS_ADD, it applies only what has changed
 * at the source since the last import. */
MUST_CHECK struct error *rights_apply(struct op *op, const struct import_config *config,
	const struct source *source, const struct folder_details *details,
	const struct mailbox_status *folder, enum details_mode mode, struct import_report *report);

/* ---- pop3_uidls.c ---- */

struct source_uidls {
	struct source_uidl *items; /* in the operation's arena */
	size_t count;
};

/* Lists the UIDLs, and reads the start of each message whose UIDL the account lacks. */
MUST_CHECK struct error *uidls_fetch(struct op *op, const struct import_config *config,
	struct remote *pop3, struct source_uidls *ret_uidls);

/* Assigns each UIDL to the message in INBOX that has the same content, and reports the UIDLs that
 * match no message. With `mirrors`, the account also drops the UIDLs that the source or INBOX no
 * longer has. */
MUST_CHECK struct error *uidls_match(struct op *op, const struct import_config *config,
	const struct source_uidls *uidls, bool mirrors, struct import_report *report);

/* ---- steps.c ---- */

/* The maximum number of messages in one step, and the maximum bytes of them in memory at a time. */
#define BATCH_MESSAGES 50
#define BATCH_BYTES MIB(4)

/* The decoded cursor: a mailbox's key, whether it is done, its last processed UID, and the
 * UIDVALIDITY of that UID. Cursors of older releases have UIDVALIDITY 0, which matches any. */
struct import_position {
	struct slice key;
	bool is_done;
	uint32_t uid;
	uint32_t uidvalidity;
};

/* Fills importing->work with the UIDs of the mailbox that has just been selected. If its
 * UIDVALIDITY has changed, the cursor's UID means nothing, so `reached` is reset. */
MUST_CHECK struct error *work_list_uids(
	struct op *op, struct importing *importing, struct import_position *reached);

/* Handles an error from opening the current mailbox. It reports the mailbox as failed and returns
 * NULL if the mailbox is to be skipped, and otherwise returns `err`. */
MUST_CHECK struct error *work_not_opened(struct op *op, struct importing *importing,
	struct import_report *report, struct error *err, bool *ret_of_source);

/* Returns true if this error from opening a mailbox skips the mailbox, and false if it fails the
 * step. */
bool import_gives_up_mailbox(const struct importing *importing, const struct error *err);

/* ---- fetch_batch.c ---- */

/* Imports or compares the next batch of the current mailbox. */
MUST_CHECK struct error *fetch_batch(struct op *op, struct importing *importing,
	struct import_report *report, bool *ret_of_source);

/* ---- export.c ---- */

/* Lists the account's mailboxes that the patterns select, and decides on the remote mailbox for
 * each. */
MUST_CHECK struct error *export_list(struct op *op, struct importing *importing);

/* Opens the remote mailbox, and puts the messages to export or compare into importing->work. It
 * sets *ret_is_open unless the mailbox is skipped. */
MUST_CHECK struct error *export_enter_mailbox(struct op *op, struct importing *importing,
	struct source_mailbox *mailbox, struct import_position *reached,
	struct import_report *report, bool *ret_is_open, bool *ret_of_source);

/* Exports the next batch of the current mailbox. */
MUST_CHECK struct error *export_batch(struct op *op, struct importing *importing,
	struct import_report *report, bool *ret_of_source);

/* ---- import_mailbox.c ---- */

/* Opens the source's mailbox, and puts the messages to import or compare into importing->work. It
 * sets *ret_is_open unless the mailbox is skipped. */
MUST_CHECK struct error *import_enter_mailbox(struct op *op, struct importing *importing,
	struct source_mailbox *mailbox, struct import_position *reached,
	struct import_report *report, bool *ret_is_open, bool *ret_of_source);

/* Completes the current mailbox after its last batch. A comparison does not call this. */
MUST_CHECK struct error *import_finish_mailbox(
	struct op *op, struct importing *importing, struct import_report *report);

/* Completes the import or its comparison after the last mailbox. */
MUST_CHECK struct error *import_finish(
	struct op *op, struct importing *importing, struct import_report *report);

/* Returns true if the import takes from this mailbox only the mail that is in no other folder. A
 * folder that keeps its UIDs must have all its messages. */
static inline bool import_takes_own_mail(
	const struct importing *importing, const struct source_mailbox *mailbox)
{
	return mailbox->view && !importing->request.keeps_uids;
}

/* ---- findings.c ---- */

/* Reports a finding without counting it. */
void import_add_finding(
	struct op *op, struct import_report *report, const struct import_finding *finding);

/* Counts `count` messages of the current mailbox as processed and as `what`, with one finding. */
void import_report_several(struct op *op, const struct importing *importing,
	struct import_report *report, enum import_count what, size_t count, const char *why);

/* Counts and reports a message that cannot be copied, or that differs. */
void import_report_message(struct op *op, const struct importing *importing,
	struct import_report *report, enum import_count what, uint32_t uid, const char *why);

/* Like import_report_message(), but the finding includes the message's date. */
void import_report_dated(struct op *op, const struct importing *importing,
	struct import_report *report, enum import_count what, const struct source_message *message,
	const char *why);

/* Counts and reports a finding that is not about one message. */
void import_note(struct op *op, struct import_report *report, enum import_count what,
	const char *format, ...) PRINTF_LIKE(4, 5);
