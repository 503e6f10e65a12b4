#pragma once

/* Inside import/ only. */

#include "base/hash_map.h"
#include "jobs/migrate/import.h"
#include "storage/schema/import.h"
#include "mail/store/folders/kept.h"
#include "wire/remote/remote.h"

struct import_limits {
	uint64_t message_bytes;
	uint64_t connect_ms;
	uint64_t idle_ms;
	uint64_t give_up_ms;
};
extern struct import_limits import_limits;

/* ---- names.c ---- */

/* In the order of RFC 2342. */
enum source_space { SPACE_OWN, SPACE_OTHER_USERS, SPACE_SHARED };

struct source_mailbox {
	struct slice key;  /* the cursor names it so, and mailboxes come in its order */
	struct slice raw;  /* as the source writes it */
	struct slice name; /* in UTF-8; of mail that goes out, ours */
	struct slice own;  /* in our form, without what it goes under */
	struct slice path; /* here; of mail that goes out, there, in UTF-8 */
	uint32_t special_use;
	bool is_selectable;
	bool is_subscribed;
	bool is_chosen;   /* by the request's patterns */
	bool may_be_view; /* \All or \Flagged: see source_is_view */
	enum source_space space;
	struct slice below; /* `own` without the prefix of another namespace */
	const char *fault;  /* why it cannot be taken; NULL: it can */
	/* Of mail that goes out: */
	struct mailbox_id here;
	bool is_there;  /* the other server has it already */
	bool is_paired; /* mail went or came between the two before */
};

/* Fills in name, path, fault by `raw`. A personal namespace's prefix goes. */
void source_name(struct arena *arena, const struct import_request *request,
	const struct imap_namespaces *namespaces, char delimiter, struct source_mailbox *mailbox);

/* Gives each chosen mailbox a path that the store takes and no other has, or a fault. */
void source_settle_paths(
	struct op *op, struct arena *arena, struct source_mailbox *mailboxes, size_t count);

/* What a mailbox of ours is called there. `own`: where the user's mailboxes are. */
struct slice target_name(struct arena *arena, const struct import_request *request,
	const struct imap_namespace *own, struct slice path);

/* Is it chosen by the request's patterns? */
bool source_is_chosen(const struct import_request *request, const struct source_mailbox *mailbox);

/* Does a pattern choose it that does not begin with a wildcard? */
bool source_is_named(const struct import_request *request, const struct source_mailbox *mailbox);

/* Is it in a namespace of other users, or a shared one? */
bool source_is_foreign(const struct imap_namespaces *namespaces, struct slice raw);

/* ---- source.c ---- */

struct source_message {
	uint32_t uid;
	const char *fault;   /* why it cannot be copied, in words that never change; NULL: it can */
	const char *refusal; /* the source's own words for that; may be NULL */
	bool has_facts;      /* what follows is told */
	struct slice *flags;
	size_t flag_count;
	struct slice date; /* as IMAP writes it */
	uint64_t date_us;  /* set by source_fetch */
	uint64_t size;
	bool has_content;
	struct slice content; /* ptr NULL: the source has none */
	bool may_lack_nul;    /* a 0x80 in the content may stand for NUL */
};

/* Commands that are sent ahead of their use, and the answers. */
struct asking_ahead {
	const struct source_mailbox *about; /* not NULL: source_ask_strings only collects */
	struct question *questions;
	size_t count;
	struct hash_map answered; /* by command */
};

struct source {
	const struct import_request *request;
	struct imap_client_config config;
	struct imap_client *client;       /* NULL: not connected */
	struct arena arena;               /* of the list and the configuration */
	struct source_mailbox *mailboxes; /* ascending by key */
	size_t count;
	struct imap_namespace own; /* the user's: prefix and delimiter */
	struct imap_namespaces namespaces;
	size_t at_once;  /* see imap_client_append */
	bool has_binary; /* RFC 3516 */
	struct slice capabilities;
	size_t foreign_count;          /* shared mailboxes that are not chosen */
	struct source_numbers numbers; /* of the selected mailbox */
	uint32_t exists, recent;       /* its messages when it was opened */
	const struct source_mailbox *selected;
	struct asking_ahead ahead;
};

/* Connects and lists, unless that is done. */
MUST_CHECK struct error *source_open(struct op *op, struct source *source);
void source_close(struct source *source);

/* Replaces a broken connection, and opens the selected mailbox again. The list stays valid.
 * ERR_UNAVAILABLE: also if the mailbox has gone or has been renumbered. */
MUST_CHECK struct error *source_reconnect(struct op *op, struct source *source);

/* Overwrites it where it stands for the connection. */
void source_forget_password(struct source *source);

/* NULL: there is none of this name. */
struct source_mailbox *source_find(const struct source *source, struct slice raw);

int source_compare_keys(const void *left, const void *right);

bool source_offers(const struct source *source, const char *capability);

/* Flags that a mailbox there can keep; "\\*": all there may be. None: it does not say. */
struct kept_flags {
	struct arena *arena; /* of the names */
	struct slice *names;
	size_t count;
};

/* ERR_NOT_FOUND: the source says no. `kept` NULL: for reading alone. */
MUST_CHECK struct error *source_select(struct op *op, struct source *source,
	const struct source_mailbox *mailbox, struct kept_flags *kept, uint32_t *ret_uidvalidity);

/* Ascending, in the operation's arena. */
MUST_CHECK struct error *source_uids(
	struct op *op, struct source *source, uint32_t **ret_uids, size_t *ret_count);

/* Flags, dates and sizes of messages, whose UIDs are set, ascending. What is no longer there is not
 * told. */
MUST_CHECK struct error *source_read_facts(
	struct op *op, struct source *source, struct source_message *messages, size_t count);

/* Calls `take` with the flags of each of these messages that still exists, in any order. */
typedef void (*flags_taker)(void *context, const struct imap_fetched *fetched);
MUST_CHECK struct error *source_read_flags(struct op *op, struct source *source,
	const uint32_t *uids, size_t count, flags_taker take, void *context);

/* The strings of each response with this name, as imap_strings_parse gives them, without the first
 * of each. In the operation's arena. ERR_NOT_FOUND: the source refuses the command. */
MUST_CHECK struct error *source_ask_strings(struct op *op, struct source *source,
	const char *command, const char *response, struct slice **ret_strings, size_t *ret_count);

/* Their content, of at most `most` bytes in all and one literal more. */
MUST_CHECK struct error *source_read_content(struct op *op, struct source *source,
	struct source_message *messages, size_t count, size_t most);

/* The same for writing, of one that need not be there yet. */
MUST_CHECK struct error *source_make(struct op *op, struct source *source,
	struct source_mailbox *mailbox, struct kept_flags *kept, uint32_t *ret_uidvalidity);

struct outgoing {
	struct slice flags; /* names with a space between them */
	uint64_t date_us;
	struct slice content;
};

/* Puts a message there; what it is there, or zeros when the server does not say. ERR_NOT_FOUND: it
 * refuses it. After another error it may have it. */
MUST_CHECK struct error *source_append(struct op *op, struct source *source,
	const struct source_mailbox *mailbox, const struct outgoing *message,
	uint32_t *ret_uidvalidity, uint32_t *ret_uid);

/* ---- source_fetch.c ---- */

/* As source_read_facts. A message that the source refuses, or drops the connection at, gets a
 * fault, and the others are still read. */
MUST_CHECK struct error *source_fetch_facts(
	struct op *op, struct source *source, struct source_message *messages, size_t count);

struct source_taker {
	const struct uid_set *known; /* their content is not fetched; may be NULL */
	/* Gets each message once, in order: either one that has a fault or is known, or several
	 * with their content and date. They live as long as the call. */
	struct error *(*take)(
		struct op *op, void *context, const struct source_message *messages, size_t count);
	void *context;
	bool has_failed; /* result: the error is that of `take` */
};

/* Reads these messages of the selected mailbox, BATCH_BYTES at a time. */
MUST_CHECK struct error *source_fetch(struct op *op, struct source *source, const uint32_t *uids,
	size_t count, struct source_taker *taker);

/* ---- source_view.c ---- */

/* Is it a virtual folder, all of whose mail is in the user's other folders? It changes the selected
 * mailbox. */
MUST_CHECK struct error *source_is_view(
	struct op *op, struct source *source, const struct source_mailbox *mailbox, bool *ret_is);

/* ---- source_ahead.c ---- */

/* For source_ask_strings. True: the command is collected, or has been answered. */
bool source_knows_answer(struct source *source, const char *command, const char *response,
	struct slice **ret_strings, size_t *ret_count);

/* Asks for the status and the details of all chosen mailboxes, in a few round trips. */
MUST_CHECK struct error *source_ask_ahead(struct op *op, struct source *source);

struct source_status {
	struct source_numbers numbers;
	uint32_t exists;
};

/* Has that shown all four numbers of the mailbox, and with these values? */
bool source_is_unchanged(struct op *op, struct source *source, const struct source_mailbox *mailbox,
	struct source_status before);

/* ---- records.c ---- */

/* Where the record of a source mailbox is kept: made of host, user, mailbox and where it goes. What
 * went there and what came from there is one record, unless it went into a place of its own. */
struct uuid record_id(const struct import_request *request, bool goes_out, struct slice raw);

struct record_source {
	struct uuid id;
	struct imported_source source;
};

/* All of an account, ascending by id; of a damaged one the id alone. */
MUST_CHECK struct error *record_sources(struct op *op, struct mail_store *store,
	struct account_id account, struct record_source **ret_sources, size_t *ret_count);

MUST_CHECK struct error *record_find_source(struct op *op, struct mail_store *store,
	struct account_id account, struct uuid id, bool *ret_found,
	struct imported_source *ret_source);
MUST_CHECK struct error *record_put_source(struct op *op, struct mail_store *store,
	struct account_id account, struct uuid id, const struct imported_source *source);

struct record {
	uint32_t source_uidvalidity, source_uid;
	struct imported_message message;
};

/* The same message of the same source in the same mailbox: by this an account knows for a while
 * that it came. */
struct slice record_once_key(struct arena *arena, struct account_id account, struct uuid id,
	const struct record *record);

MUST_CHECK struct error *record_find(struct op *op, struct mail_store *store,
	struct account_id account, struct uuid id, uint32_t uidvalidity, uint32_t uid,
	bool *ret_found, struct imported_message *ret_message);
MUST_CHECK struct error *record_put(struct op *op, struct mail_store *store,
	struct account_id account, struct uuid id, const struct record *records, size_t count);

MUST_CHECK struct error *record_remove(struct op *op, struct mail_store *store,
	struct account_id account, struct uuid id, const struct record *record);

/* Calls for each message of a source mailbox, ascending. */
typedef struct error *(*record_visitor)(struct op *op, void *context, const struct record *record);
MUST_CHECK struct error *record_each(struct op *op, struct mail_store *store,
	struct account_id account, struct uuid id, record_visitor visit, void *context);

/* Removes what was put by another UIDVALIDITY. */
MUST_CHECK struct error *record_drop_others(struct op *op, struct mail_store *store,
	struct account_id account, struct uuid id, uint32_t uidvalidity);

/* ---- import_batch.c, compare.c ---- */

/* The mailbox that is being worked on. */
struct mailbox_work {
	const struct source_mailbox *from; /* NULL: none */
	struct uuid record;
	uint32_t uidvalidity;
	struct mailbox_id target;
	bool is_target_new;            /* this import has created it */
	bool keeps_uids;               /* so far */
	struct source_numbers numbers; /* when it was opened */
	struct arena arena;            /* of what follows */
	uint32_t *uids;                /* of the source, to be dealt with; ascending */
	size_t uid_count;
	size_t next;
	/* Put by another UIDVALIDITY, by SHA-256: lists of struct former. */
	struct hash_map former;
	bool has_former;      /* there are rows of one */
	struct uid_set known; /* when syncing: those of `uids` that were imported earlier */
	/* Of mail that goes out: `uids` are ours, and when comparing, the other server's. */
	const uint32_t *ours;      /* comparing: ours of each of `uids` */
	struct hash_map unclaimed; /* there without a record: lists of struct unclaimed */
	struct kept_flags kept;
	struct keyword_set left_behind; /* told already that they cannot be kept */
};

struct sync_state {
	bool is_prepared;
	struct arena arena;
	struct hash_map vanished; /* by SHA-256: lists of struct vanished */
};

struct importing {
	struct import_config config;
	struct import_request request; /* its texts are in the source's arena */
	struct source source;
	struct arena arena;              /* of the request */
	struct source_mailbox *outgoing; /* ours, ascending by key; NULL: not listed yet */
	size_t outgoing_count;
	struct mailbox_work work;
	struct sync_state sync;
	uint64_t failing_since_ns; /* 0: the source answers */
	uint64_t step_began_ns;    /* a step decides only once whether to give up */
};

/* Opens the target, and finds what is not there yet. Counts what is, above the UID `after`. */
MUST_CHECK struct error *take_begin(
	struct op *op, struct importing *importing, uint32_t after, struct import_report *report);

/* A batch of messages, whose content is there. */
MUST_CHECK struct error *take_batch(struct op *op, struct importing *importing,
	const struct source_message *messages, size_t count, struct import_report *report);
MUST_CHECK struct error *take_end(
	struct op *op, struct importing *importing, struct import_report *report);

MUST_CHECK struct error *compare_batch(struct op *op, struct importing *importing,
	const struct source_message *messages, size_t count, struct import_report *report);

/* Returns the message's flags and keywords that can be stored, as a flag list. */
struct slice take_flag_names(struct arena *arena, const struct source_message *message);

/* ---- sync.c ---- */

/* Finds the imported messages that have vanished from their mailboxes at the source. It changes the
 * selected mailbox. *ret_of_source: the source caused the error. */
MUST_CHECK struct error *sync_prepare(
	struct op *op, struct importing *importing, bool *ret_of_source);

/* Discards the result of sync_prepare(). */
void sync_reset(struct importing *importing);

/* Applies the flag changes of a message that was imported earlier. */
MUST_CHECK struct error *sync_flags(struct op *op, struct importing *importing,
	const struct source_message *message, struct import_report *report);

/* If a new message has the content of a vanished one, moves that one and sets *ret_is_done. */
MUST_CHECK struct error *sync_move(struct op *op, struct importing *importing,
	const struct source_message *message, struct import_report *report, bool *ret_is_done);

/* The same for a message that has been imported again to keep its UID: expunges the vanished one.
 */
MUST_CHECK struct error *sync_remove_moved(struct op *op, struct importing *importing,
	struct slice sha256, struct import_report *report);

/* ---- details.c ---- */

/* What the source has beside a folder's messages. The strings come in pairs. */
struct folder_details {
	struct slice name; /* for the report */
	bool has_acl, has_metadata;
	bool is_foreign; /* the user who reads it does not own it */
	struct slice *acl, *metadata;
	size_t acl_count, metadata_count;
};

enum details_mode {
	DETAILS_ADD,     /* what is only here stays */
	DETAILS_MIRROR,  /* what is only here goes */
	DETAILS_COMPARE, /* nothing changes */
	DETAILS_CHECK,   /* nothing changes, and only what could not be stored is reported */
};

/* `mailbox` NULL: the account's private entries. What the source refuses is reported. */
MUST_CHECK struct error *details_read(struct op *op, struct source *source,
	const struct source_mailbox *mailbox, struct import_report *report,
	struct folder_details *ret_details);

/* `folder` NULL: the account. Reports what cannot be stored, or differs. */
MUST_CHECK struct error *details_apply(struct op *op, const struct import_config *config,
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

/* Gives them to the messages in INBOX that have their content, and reports those that none has.
 * `mirrors`: the account forgets all others. */
MUST_CHECK struct error *uidls_match(struct op *op, const struct import_config *config,
	const struct source_uidls *uidls, bool mirrors, struct import_report *report);

/* ---- export_batch.c ---- */

/* Lists the account's mailboxes, and where each of them goes. */
MUST_CHECK struct error *give_list(struct op *op, struct importing *importing);

/* Finds what is not there yet, or, comparing, what is to be compared; counts the rest, above our
 * UID `after`. `work.uids` are the other server's. *ret_of_source: it was at fault. */
MUST_CHECK struct error *give_begin(struct op *op, struct importing *importing, uint32_t after,
	struct import_report *report, bool *ret_of_source);

/* The next messages. */
MUST_CHECK struct error *give_batch(struct op *op, struct importing *importing,
	struct import_report *report, bool *ret_of_source);

/* ---- importing.c ---- */

/* Messages of one step, and bytes of them that are in memory at once. */
#define BATCH_MESSAGES 50
#define BATCH_BYTES MIB(4)

/* True if this error from opening a mailbox means that the mailbox is skipped. */
bool import_gives_up_mailbox(const struct importing *importing, const struct error *err);

/* A message that cannot be taken, or differs: counted and told. */
void import_tell(struct op *op, const struct importing *importing, struct import_report *report,
	enum import_count what, uint32_t uid, const char *why);

/* The same for anything else. */
void import_note(struct op *op, struct import_report *report, enum import_count what,
	const char *format, ...) PRINTF_LIKE(4, 5);

/* The date of a message in microseconds since 1970; false: it cannot be read. */
bool source_date(const struct source_message *message, uint64_t *ret_us);
