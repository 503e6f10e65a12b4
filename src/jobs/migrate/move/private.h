#pragma once

/* Inside migrate/move only. */

#include "jobs/migrate/imap/import_private.h"
#include "jobs/migrate/move/move.h"

/* A folder of the old server, and the first UID that has not been fetched from it. */
struct position {
	struct slice raw; /* its name there */
	uint32_t uidvalidity, next_uid;
	struct uid_set missed;     /* below `next_uid`, to be tried again */
	struct mailbox_id mailbox; /* nil: none yet, or the folder is virtual */
};

/* A folder as the last pass that found no difference in it saw it. */
struct settled {
	struct source_status status;
	struct mailbox_id mailbox; /* nil: it is virtual */
};

struct mover {
	struct import_config config;
	struct residence user;
	struct move_record record;
	struct import_request login; /* as the master user */
	struct source source;
	struct import_report report; /* its lines become differences */
	struct hash_map rebuilt;     /* names of folders that have been copied again */
	struct hash_map settled;     /* by raw name; heap */
	bool is_dry;                 /* nothing but the record is stored */
	/* Also look now for what otherwise only the last pass finds. */
	bool looks_ahead;
	size_t room; /* as in the request */
	bool has_stopped_at_differences;

	/* The state of the current pass. */
	bool is_last;
	struct buf differences; /* as in the record, each once */
	struct hash_map listed; /* those lines */
	bool has_unlisted;      /* there are too many */
	struct buf positions;
	struct buf notes;
};

#define DIFFERS(op, mover, ...) import_note(op, &(mover)->report, IMPORT_DIFFERENCES, __VA_ARGS__)

static inline bool is_refusal(const struct error *err)
{
	return err && (err->kind == ERR_INVALID || err->kind == ERR_LIMIT);
}

/* ERR_NOT_FOUND is the old server's NO, after which the caller looks at what has arrived. */
static inline struct error *unless_declined(struct error *err)
{
	return err && err->kind == ERR_NOT_FOUND ? NULL : err;
}

/* ---- move.c ---- */

/* Connects, and notes whether the old server answers. */
MUST_CHECK struct error *move_open_source(struct op *op, struct mover *mover);

/* Tells of something that does not stop the move. */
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
	const struct source_mailbox *from; /* selected */
	struct mailbox_id to;
	/* Gets at most APPEND_BATCH_MAX, in the order of their UIDs. */
	struct error *(*take)(struct op *op, struct fetching *fetching,
		struct append_request *messages, size_t count);
	struct uid_set *missed; /* not in the operation's arena */
	bool has_found;         /* for `take` */
};

/* As source_uids. A shortfall becomes a difference. */
MUST_CHECK struct error *fetch_uids(
	struct op *op, struct mover *mover, uint32_t **ret_uids, size_t *ret_count);

/* Messages that cannot be read become differences. */
MUST_CHECK struct error *fetch_messages(
	struct op *op, struct fetching *fetching, const uint32_t *uids, size_t count);

/* Appends one message. If the store refuses it, that becomes a difference. */
MUST_CHECK struct error *fetch_append(
	struct op *op, struct fetching *fetching, struct append_request message);

/* The difference that a folder is not copied. `why` NULL: it cannot be opened. */
void fetch_miss_folder(
	struct op *op, struct mover *mover, const struct source_mailbox *from, const char *why);

/* The flags and valid keywords among these names. Others but \Recent become differences. */
struct flag_change fetch_flags(struct op *op, struct arena *arena, const struct fetching *fetching,
	const struct slice *names, size_t count);

/* ---- mirror.c, mirror_folder.c, mirror_account.c, mirror_scripts.c ---- */

/* Makes the account a copy of what the old server has now, and lists what still differs. It
 * compares the two sides, and needs no record of earlier passes. */
MUST_CHECK struct error *mirror_pass(struct op *op, struct mover *mover);

enum mirror_outcome { MIRROR_DONE, MIRROR_NEEDS_NEW_FOLDER };

/* `from` is selected. `is_doubtful`: `to` may be the copy of another folder. *ret_missed, in the
 * operation's arena, has the UIDs that the copy lacks. */
MUST_CHECK struct error *mirror_folder(struct op *op, struct mover *mover,
	const struct source_mailbox *from, struct mailbox_id to, bool is_doubtful,
	enum mirror_outcome *ret_outcome, struct uid_set *ret_missed);

/* Subscriptions, METADATA, the quota and the password. */
MUST_CHECK struct error *mirror_account(struct op *op, struct mover *mover);

/* What the user will call a folder of another user; empty: it has no name here. */
MUST_CHECK struct error *find_foreign_path(struct op *op, const struct mover *mover,
	const struct source_mailbox *from, struct slice *ret_path);

/* `folders`: the paths that the account has after the pass. */
MUST_CHECK struct error *mirror_scripts(
	struct op *op, struct mover *mover, const struct slice *folders, size_t folder_count);

/* ---- follow.c ---- */

/* Adds what has arrived on the old server since the switch. It deletes and changes nothing. */
MUST_CHECK struct error *follow_pass(struct op *op, struct mover *mover);
