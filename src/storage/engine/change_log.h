#pragma once

/* The embedded engine's list of changed rows, which it keeps while the store is copied to another
 * engine. An entry names a row without its value, and is written atomically with the change. The
 * log survives a restart. It ends by itself rather than fill the disk. Any thread. */

#include "storage/engine/engine.h"

struct change_log;

/* The setting rocksdb.change_log_max. */
extern uint64_t change_log_max;

/* Returns NULL unless the engine is the embedded one. */
struct change_log *change_log_of(struct engine *engine);

struct change_log_state {
	struct uuid id; /* the id of the copy; nil: nothing is logged */
	uint64_t round; /* counts the calls of change_log_sync, which reveals a rollback */
	uint64_t length;
};

struct change_log_state change_log_state(struct change_log *log);

/* Discards all entries. Unless `id` is nil, the log then records every write that a read after this
 * call might miss. */
MUST_CHECK struct error *change_log_reset(struct op *op, struct change_log *log, struct uuid id);

/* Logs a change of content, which may be stored outside the rows. Call it after the change is made.
 * `log` may be NULL. */
MUST_CHECK struct error *change_log_add_content(
	struct op *op, struct change_log *log, struct uuid content);

#define CHANGE_NAME_SIZE 21

struct logged_change {
	struct slice name;
	struct mutation row;
};

/* Reads the oldest entries. Writes commit in any order, so there is no cursor: the caller removes
 * the entries that it has handled. */
MUST_CHECK struct error *change_log_read(struct op *op, struct change_log *log, size_t limit,
	struct logged_change **ret_changes, size_t *ret_count);

/* Removes the entries whose names are concatenated in `names`. The call is idempotent. */
MUST_CHECK struct error *change_log_remove(
	struct op *op, struct change_log *log, struct slice names);

/* Makes everything durable that has been read, and begins a new round. ERR_CONFLICT: the log does
 * not belong to the copy `id`, or was rolled back to a round before *inout_round. */
MUST_CHECK struct error *change_log_sync(
	struct op *op, struct change_log *log, struct uuid id, uint64_t *inout_round);
