#pragma once

/* The server's data directory. A lock admits one process at a time, and the file FORMAT has the
 * version of its layout. */

#include "base/op.h"
#include "base/uuid.h"

/* The format that this release writes, and the highest that it reads. */
#define DATA_FORMAT 6

/* The directory's entries. */
#define DATA_ROWS "rows"       /* the embedded engine */
#define DATA_LEDGER "ledger"   /* consistency/ledger.h */
#define DATA_CONTENT "content" /* content files */
#define DATA_NODE "NODE"
#define DATA_RESERVE "RESERVE"
#define DATA_COLLECTED "COLLECTED" /* node/last_run.h */
#define DATA_MAILDROPS_COLLECTED "MAILDROPS_COLLECTED"
#define DATA_FORMAT_FILE "FORMAT"
#define DATA_RENEWAL "RENEWAL_PENDING" /* exists from a rollback until UIDVALIDITY is renewed */
#define DATA_QUEUE_RESTORED                                                   \
	"QUEUE_RESTORED" /* exists from a rollback until the queue is on hold \
			  */

struct data_directory {
	const char *path;
	int lock; /* descriptor of the lock file; -1: not open */
};

/* Makes the directory (mode 0700) when it is not there, and locks it. ERR_EXISTS: another process
 * has it. ERR_INVALID: its format is not ours, or a renewal of UIDVALIDITY is pending. */
MUST_CHECK struct error *data_directory_open(
	struct op *op, const char *path, struct data_directory *ret_directory);

/* Whether data_directory_open would refuse the contents. Changes and locks nothing. */
MUST_CHECK struct error *data_directory_check(struct op *op, const char *path);

/* As data_directory_open, but a pending renewal is accepted. */
MUST_CHECK struct error *data_directory_open_for_repair(
	struct op *op, const char *path, struct data_directory *ret_directory);

/* From the first call until the second, data_directory_open refuses the directory. Both are
 * durable. */
MUST_CHECK struct error *data_directory_begin_renewal(struct op *op, const char *path);
MUST_CHECK struct error *data_directory_end_renewal(struct op *op, const char *path);
bool data_directory_needs_renewal(struct op *op, const char *path);

/* After a rollback, queued mail may have been sent already. Beginning a renewal sets this mark too.
 * Both changes are durable. */
MUST_CHECK struct error *data_directory_mark_queue(struct op *op, const char *path);
MUST_CHECK struct error *data_directory_unmark_queue(struct op *op, const char *path);
bool data_directory_queue_is_restored(struct op *op, const char *path);

/* Raises the directory's format to DATA_FORMAT. Releases that do not read it then refuse the
 * directory. */
MUST_CHECK struct error *data_directory_raise_format(
	struct op *op, const struct data_directory *directory);
void data_directory_close(struct data_directory *directory);

/* "path/name", in the arena. */
const char *data_directory_file(
	struct arena *arena, const struct data_directory *directory, const char *name);

/* Replaces a file of one line, atomically and durably. */
MUST_CHECK struct error *data_directory_write_line(
	struct op *op, const struct data_directory *directory, const char *name, const char *line);

/* Reads up to 63 bytes. *ret_found false: there is no such file. */
MUST_CHECK struct error *data_directory_read_line(struct op *op,
	const struct data_directory *directory, const char *name, bool *ret_found,
	struct slice *ret_line);

/* Returns the node's id, which is created at the directory's first use and never changes. */
MUST_CHECK struct error *data_directory_node_id(
	struct op *op, const struct data_directory *directory, struct uuid *ret_id);

/* A start writes a few files, even on a disk that another program has filled. This keeps disk space
 * in DATA_RESERVE while there is room, and frees it when there is none. */
MUST_CHECK struct error *data_directory_make_room(
	struct op *op, const struct data_directory *directory);
