#pragma once

/* A cursor over the messages whose content a loop is about to read. The loop reads in the ordinary
 * way; when it would wait for a remote store, the content of the next messages comes in the same
 * round trip. See docs/design/distance.md. A cursor serves the thread that declared it. */

#include "mail/store/mailbox.h"

enum ahead_mode {
	/* Small messages are read whole, into the content cache. */
	AHEAD_SMALL_MESSAGES = 0,
	/* For large messages, the header and the first parts are read too. */
	AHEAD_STARTS = 1,
	/* The bytes stay in the cursor, so that a job does not evict what clients read. */
	AHEAD_FOR_JOB = 2,
};

struct read_ahead {
	uint32_t last_uid; /* result: the highest UID that has been read ahead */

	struct mail_store *store;
	unsigned mode;
	struct arena arena;
	struct ahead_item *items;
	size_t count;
	size_t from, to;    /* the window: the items that were read last */
	uint64_t reserved;  /* the window's reservation in the shared memory budget */
	bool is_from_store; /* the window was read with op->bypasses_cache */
	/* This is NULL unless the client is fetching one message in consecutive pieces. It is
	 * borrowed. */
	struct reading_run *pieces;
	struct read_ahead *outer;
};

void read_ahead_begin(struct read_ahead *ahead, struct mail_store *store, unsigned mode);
void read_ahead_end(struct read_ahead *ahead);

/* Declares a cursor that ends with its scope. */
#define READ_AHEAD(name, store, mode)                                    \
	__attribute__((cleanup(read_ahead_end))) struct read_ahead name; \
	read_ahead_begin(&name, (store), (mode))

/* Adds messages, in the order in which they will be read. The loop may skip some. */
void read_ahead_add(struct read_ahead *ahead, const struct message *messages, size_t count);

/* As blob_read(), through the thread's cursor if it has one. */
MUST_CHECK struct error *read_ahead_read(struct op *op, struct mail_store *store,
	struct blob_id blob, uint64_t offset, uint64_t length, struct slice *ret_bytes);

/* ---- A client that reads one message with each command ---- */

/* The messages that a client has read in order. Initialise it to {0}. */
struct reading_run {
	uint32_t position; /* the last message's position in the mailbox */
	uint32_t length;
	uint32_t last_uid; /* as in struct read_ahead */
	/* The consecutive pieces that the client has read of one message. */
	uint32_t piece_uid, piece_count;
	uint64_t piece_end;
	bool has_failed_window;
};

/* Records that the client reads this message. Returns how many messages, from this one on, to pass
 * to reading_run_fetch(): usually none, and never more than the client has read in order. */
size_t reading_run_note(const struct op *op, const struct mail_store *store,
	struct reading_run *run, uint32_t position, uint32_t uid);
void reading_run_fetch(struct op *op, struct mail_store *store, struct reading_run *run,
	const struct message *messages, size_t count, unsigned mode);

/* Combines reading_run_note() and reading_run_fetch(), for a message of a snapshot. */
void reading_run_follow(struct op *op, struct mail_store *store, struct reading_run *run,
	struct account_id account, const struct snapshot *snapshot, uint32_t uid, unsigned mode);

/* Records that the client reads this piece of a message or of one of its parts. From the third
 * consecutive piece on, the cursor reads the following bytes too. */
void reading_run_note_piece(struct reading_run *run, struct read_ahead *ahead,
	const struct message *message, uint64_t offset, uint64_t length);
