#pragma once

/* This header is private to jobs/migrate/move. A difference is a finding that the copy is not equal
 * to the old server's account. It stops the move unless the operator accepts it. */

#include "jobs/migrate/imap/import_private.h"
#include "jobs/migrate/move/move.h"

/* A folder of the old server, and the first UID that has not been fetched from it. */
struct position {
	struct slice raw; /* the folder's name on the old server */
	uint32_t uidvalidity, next_uid;
	struct uid_set missed;     /* UIDs below `next_uid` that must be tried again */
	struct mailbox_id mailbox; /* nil: there is no local folder yet, or the folder is a view */
};

/* A folder's status in the latest pass that found no difference in the folder. */
struct settled {
	struct source_status status;
	struct mailbox_id mailbox; /* nil: the folder is a view */
};

struct mover {
	struct import_config config;
	struct residence user;
	struct move_record record;
	struct import_request login; /* the login to the old server as its master user */
	struct source source;
	struct import_report report; /* its findings become differences */
	struct hash_map rebuilt;     /* names of folders that have been copied again */
	struct hash_map settled;     /* by raw name; heap */
	bool is_dry;                 /* nothing but the record is stored */
	/* Makes every pass check for the differences that otherwise only the last pass finds. */
	bool looks_ahead;
	size_t room; /* as in struct move_request */
	bool has_stopped_at_differences;

	/* The state of the current pass. */
	bool is_last;
	struct buf differences; /* one line for each difference, as the move stores it */
	struct hash_map listed; /* the lines of `differences`, as a set */
	bool has_unlisted;      /* there are more differences than can be listed */
	struct buf positions;
	struct buf notes;
};

#define DIFFERS(op, mover, ...) import_note(op, &(mover)->report, IMPORT_DIFFERENCES, __VA_ARGS__)

static inline bool is_refusal(const struct error *err)
{
	return err && (err->kind == ERR_INVALID || err->kind == ERR_LIMIT);
}

/* Ignores ERR_NOT_FOUND, which is the old server's NO. The caller then checks which responses have
 * arrived. */
static inline struct error *unless_declined(struct error *err)
{
	return err && err->kind == ERR_NOT_FOUND ? NULL : err;
}

/* ---- move.c ---- */

/* Connects, and notes whether the old server answers. */
MUST_CHECK struct error *move_open_source(struct op *op, struct mover *mover);

/* Adds a note to the report. A note does not stop the move. */
void move_note(struct op *op, struct mover *mover, const char *format, ...) PRINTF_LIKE(3, 4);

/* ---- record.c ---- */

/* Stores mover->record. ERR_CANCELLED: another command has claimed the account. */
MUST_CHECK struct error *record_store(struct op *op, struct mover *mover);
MUST_CHECK struct error *record_erase(struct op *op, struct mover *mover);

void position_append(struct buf *positions, const struct position *position);
MUST_CHECK struct error *positions_decode(
	struct op *op, struct slice bytes, struct position **ret_positions, size_t *ret_count);

/* ---- fetch.c ---- */

struct fetching {
	struct mover *mover;
	const struct source_mailbox *from; /* the selected mailbox */
	struct mailbox_id to;
	/* Receives at most APPEND_BATCH_MAX messages at a time, in UID order. */
	struct error *(*take)(struct op *op, struct fetching *fetching,
		struct append_request *messages, size_t count);
	struct uid_set *missed; /* not in the operation's arena */
	bool has_found;         /* a result that `take` may set */
};

/* Lists the selected mailbox's UIDs like source_uids(), and reports a shortfall as a difference. */
MUST_CHECK struct error *fetch_uids(
	struct op *op, struct mover *mover, uint32_t **ret_uids, size_t *ret_count);

/* Fetches the messages and passes them to fetching->take. A message that cannot be read is reported
 * as a difference. */
MUST_CHECK struct error *fetch_messages(
	struct op *op, struct fetching *fetching, const uint32_t *uids, size_t count);

/* Appends one message. If the store refuses it, that becomes a difference. */
MUST_CHECK struct error *fetch_append(
	struct op *op, struct fetching *fetching, struct append_request message);

/* Records as a difference that a folder is not copied. A NULL `why` means that the folder cannot be
 * opened. */
void fetch_miss_folder(
	struct op *op, struct mover *mover, const struct source_mailbox *from, const char *why);

/* Returns the flags and valid keywords among `names`. Any other name except \Recent becomes a
 * difference. */
struct flag_change fetch_flags(struct op *op, struct arena *arena, const struct fetching *fetching,
	const struct slice *names, size_t count);

/* ---- mirror.c, mirror_folder.c, mirror_account.c, mirror_scripts.c ---- */

/* Makes the account a copy of what the old server has now, and lists what still differs. It
 * compares the two sides, and needs no record of earlier passes. */
MUST_CHECK struct error *mirror_pass(struct op *op, struct mover *mover);

enum mirror_outcome { MIRROR_DONE, MIRROR_NEEDS_NEW_FOLDER };

/* Copies one folder. `from` must be selected. `is_doubtful` means that `to` may be the copy of
 * another folder. *ret_missed, in the operation's arena, has the UIDs that the copy lacks. */
MUST_CHECK struct error *mirror_folder(struct op *op, struct mover *mover,
	const struct source_mailbox *from, struct mailbox_id to, bool is_doubtful,
	enum mirror_outcome *ret_outcome, struct uid_set *ret_missed);

/* Copies the subscriptions, the account's METADATA and the quota, and checks that the user has a
 * password. */
MUST_CHECK struct error *mirror_account(struct op *op, struct mover *mover);

/* Finds the local path of a shared folder or another user's folder. *ret_path is empty if there is
 * none. */
MUST_CHECK struct error *find_foreign_path(struct op *op, const struct mover *mover,
	const struct source_mailbox *from, struct slice *ret_path);

/* Copies the Sieve scripts. `folders` has the paths that the account has after the pass. */
MUST_CHECK struct error *mirror_scripts(
	struct op *op, struct mover *mover, const struct slice *folders, size_t folder_count);

/* ---- follow.c ---- */

/* Adds what has arrived on the old server since the switch. It deletes and changes nothing. */
MUST_CHECK struct error *follow_pass(struct op *op, struct mover *mover);
