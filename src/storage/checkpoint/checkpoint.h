#pragma once

/* A checkpoint is a snapshot of a running server's data, kept under the data directory for a backup
 * to copy. It expires unless it is renewed. While any is held, no content is removed. A restart
 * drops them all. Thread-safe. */

#include "storage/engine/engine.h"

/* A folder in the data directory. Every start of the server empties it. */
#define CHECKPOINTS_FOLDER "checkpoints"

struct checkpoints;

struct checkpoints_options {
	struct engine *engine; /* borrowed */
	const char *data;      /* the data directory */
	const char *rows;      /* the name of the engine's folder in `data` */
	/* A NULL-terminated list of files to copy before the rows' snapshot. Missing ones are
	 * skipped. */
	const char *const *files;
	const char *content; /* the content folder in `data`; NULL: content is not in files */
	const char *content_store;
};

/* Borrows the options' strings. Removes the checkpoints of an earlier process. */
MUST_CHECK struct error *checkpoints_open(
	struct op *op, const struct checkpoints_options *options, struct checkpoints **ret_points);
void checkpoints_close(struct checkpoints *points);

struct checkpoint {
	struct uuid id;
	const char *folder;  /* absolute, in the arena */
	const char *content; /* absolute; NULL if content is not in files */
	const char *content_store;
	uint64_t taken_us;
	uint64_t held_until_us; /* when the checkpoint expires, unless it is renewed */
};

/* Takes a checkpoint that has everything acknowledged before the call. ERR_EXISTS: too many are
 * held. ERR_INVALID: the engine is not the embedded one. ERR_UNAVAILABLE: a round of content
 * removal did not end in time. */
MUST_CHECK struct error *checkpoints_take(
	struct op *op, struct checkpoints *points, struct checkpoint *ret_point);

/* ERR_NOT_FOUND: the checkpoint is no longer held, so a copy made from it may be incomplete. */
MUST_CHECK struct error *checkpoints_renew(
	struct op *op, struct checkpoints *points, struct uuid id, struct checkpoint *ret_point);

/* Records that a backup of the checkpoint is complete (last_backup.h). ERR_NOT_FOUND: the
 * checkpoint is no longer held. */
MUST_CHECK struct error *checkpoints_mark_saved(
	struct op *op, struct checkpoints *points, struct uuid id);

/* Removes the checkpoint. ERR_NOT_FOUND: it is no longer held. */
MUST_CHECK struct error *checkpoints_drop(
	struct op *op, struct checkpoints *points, struct uuid id);

/* Lists the checkpoints, oldest first. */
void checkpoints_list(
	struct op *op, struct checkpoints *points, struct checkpoint **ret_list, size_t *ret_count);

/* Begins a round of content removal, during which no checkpoint is taken. Returns false if a
 * checkpoint is held or another round is running. With NULL it returns true. */
MUST_CHECK bool checkpoints_begin_removal(struct checkpoints *points);
/* During a round of removal, returns true if a checkpoint is waiting for it to end. */
bool checkpoints_are_wanted(struct checkpoints *points);
void checkpoints_end_removal(struct checkpoints *points);
