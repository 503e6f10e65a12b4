#pragma once

/* Copies mail from another IMAP server into an account, or from an account to that server, in
 * resumable steps and each message once. It can also compare the two sides. One thread at a time
 * may use a struct importing. */

#include <stdatomic.h>

#include "base/setting.h"
#include "mail/store/store.h"
#include "wire/imap/client.h"

#define IMPORT_PATTERNS_MAX 64
#define IMPORT_CA_MAX KIB(16)

extern const struct setting import_settings[];

/* ---- The request ---- */

struct import_request {
	struct slice host;
	uint16_t port;
	enum imap_security security;
	struct slice ca_pem; /* empty: the system's CA certificates */
	struct slice user;
	struct slice act_as; /* empty: the user's own mail */
	struct slice password;
	bool is_oauth;     /* the password is an access token */
	struct slice into; /* a parent path at the destination; may be empty */
	/* Patterns for the mailboxes to copy, by their local names without `into`. '*' and '%' work
	 * as in LIST, and a leading '!' excludes. Without patterns, all of the user's own mailboxes
	 * are copied. A shared mailbox needs a pattern that does not begin with a wildcard. */
	struct slice *patterns;
	size_t pattern_count;
	/* The target account, because the address may belong to another one by the time that the
	 * task runs. Nil in requests of older releases, where the address decides. */
	struct account_id account;
	bool keeps_uids;
	/* The source's POP3 port for UIDLs, with the same host and security; 0: none. */
	uint16_t pop3_port;
};

/* The encoding includes the password, so use it only for a task's input. */
struct slice import_request_encode(struct arena *arena, const struct import_request *request);
bool import_request_decode(
	struct arena *arena, struct slice bytes, struct import_request *ret_request);

/* Returns "imaps://user@host:993", without the password. */
struct slice import_request_source(struct arena *arena, const struct import_request *request);

/* Validates the request; fails with ERR_INVALID. */
MUST_CHECK struct error *import_request_check(struct op *op, const struct import_request *request);

/* ---- Running it ---- */

/* The values are stored, so add new ones at the end. */
enum import_count {
	IMPORT_MAILBOXES,
	IMPORT_MESSAGES, /* processed */
	IMPORT_ADDED,
	IMPORT_THERE, /* copied by an earlier run */
	IMPORT_FAILED,
	IMPORT_BYTES, /* of the added messages */
	IMPORT_DIFFERENCES,
	IMPORT_UPDATED, /* new flags were applied */
	IMPORT_MOVED,
	IMPORT_LEFT_OUT, /* for a reason that a finding states */
	IMPORT_NOTES,    /* findings that are no fault */
	IMPORT_COUNTS
};

struct import_finding {
	enum import_count what;
	struct slice folder; /* at the source; empty if `reason` names its own subject */
	uint32_t uid;        /* 0: the finding is not about one message */
	uint64_t date_us;    /* of that message; 0: unknown */
	struct slice reason;
};

struct import_report {
	uint64_t counts[IMPORT_COUNTS];
	void (*tell)(void *context, struct slice line); /* receives each finding */
	/* If set, receives the findings instead of `tell`. */
	void (*list)(void *context, const struct import_finding *finding);
	void *context;
	bool is_partial; /* with names_unchosen: a folder is neither chosen nor excluded */
};

struct accounts;
struct hash_map;
struct mutex;

enum other_logins { OTHERS_UNKNOWN, OTHERS_ADMITTED, OTHERS_REFUSED };

/* Gets an access token for a login, in the operation's arena. `is_refused` is true if the source
 * refused the previous token. */
typedef struct error *(*import_token_getter)(
	struct op *op, void *context, bool is_refused, struct slice *ret_token);

struct import_config {
	struct mail_store *store;
	struct accounts *accounts; /* for the names in ACLs */
	struct account_id account;
	bool is_export; /* export instead of import */
	bool only_compares;
	bool syncs; /* applies the source's flag changes and moves; not in comparisons and exports
		     */
	bool (*goes_on)(void *context); /* polled while waiting for the source; false cancels */
	bool (*pace)(void *context, size_t messages);
	void *context;

	/* The members below are for a caller that runs several imports, and restarts each after an
	 * error. */
	import_token_getter get_token; /* replaces the request's password; may be NULL */
	struct mutex *large_messages;  /* held while a large message is in memory; may be NULL */
	bool waits_out_throttling;     /* throttling does not count towards import.give_up */
	bool names_unchosen;           /* each folder that the patterns leave out gets a finding */
	uint64_t failed_for_ms;        /* the time that already counts towards import.give_up */
	/* Maps the users' names at the source, in lower case, to a struct account_id, which is nil
	 * if several users have the name. May be NULL. */
	const struct hash_map *old_names;
	/* The members below say what has worked before, which distinguishes an outage from a
	 * refusal. */
	bool has_logged_in;
	/* Is true once the source has served any user's message. The import also sets it. May be
	 * NULL. */
	atomic_bool *has_served;
	enum other_logins (*try_other_logins)(struct op *op, void *context); /* may be NULL */
};

struct importing;

/* Copies both arguments. The first step connects. */
struct importing *importing_new(
	const struct import_config *config, const struct import_request *request);

/* Accepts NULL. */
void importing_free(struct importing *importing);

/* Does one step, advances the cursor (a heap buffer, empty at first) and adds to the report.
 * *ret_more is false after the last step. An error leaves the cursor unchanged, so the step can be
 * repeated; after ERR_UNAVAILABLE or ERR_TIMEOUT that is worth doing later. */
MUST_CHECK struct error *importing_step(struct op *op, struct importing *importing,
	struct buf *inout_cursor, struct import_report *report, bool *ret_more);

/* Counts the messages that the steps will process, without taking a step. It fails like
 * importing_step(). */
MUST_CHECK struct error *importing_count(
	struct op *op, struct importing *importing, uint64_t *ret_messages);

/* Only logs in and lists the mailboxes, without taking a step. */
MUST_CHECK struct error *importing_log_in(struct op *op, struct importing *importing);

/* After an error, returns whether the source has throttled the account. */
struct imap_throttle importing_throttle(const struct importing *importing);

/* ---- Records of copied messages ---- */

struct import_record {
	struct slice host, user;
	struct slice mailbox; /* at the source, in UTF-8 */
	uint32_t source_uidvalidity, source_uid;
	struct mailbox_id target;
	uint32_t uidvalidity, uid; /* here */
	struct slice sha256;
	uint64_t size;
	struct slice flags; /* separated by spaces */
	uint64_t received_us;
	struct slice cursor; /* the `after` that continues from this record */
};

/* Reads up to `limit` records after a cursor (empty: from the first). Fewer than `limit` means the
 * end. */
MUST_CHECK struct error *import_records(struct op *op, struct mail_store *store,
	struct account_id account, struct slice after, size_t limit,
	struct import_record **ret_records, size_t *ret_count);

/* Finds the user name under which the account has imported mail from the request's host, with the
 * same `into`. Of several names, one that equals `wanted` is preferred. *ret_name is empty if there
 * is none. */
MUST_CHECK struct error *import_earlier_name(struct op *op, struct mail_store *store,
	struct account_id account, const struct import_request *request, struct slice wanted,
	struct slice *ret_name);

/* Whether the account has imported mail under this old name, from any host and into any folder. */
MUST_CHECK struct error *import_has_used_name(struct op *op, struct mail_store *store,
	struct account_id account, struct slice name, bool *ret_has);

/* Deletes all of the account's import records, so a later import may create duplicates. `has_gone`
 * means that the account has been removed, so there will be no later import. */
MUST_CHECK struct error *import_forget(
	struct op *op, struct mail_store *store, struct account_id account, bool has_gone);
