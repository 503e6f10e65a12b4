#pragma once

/* The server's data directory. A lock admits one process at a time, and the file FORMAT has the
 * version of its layout. */

#include "base/op.h"
#include "base/uuid.h"

/* The format that this release writes, and the highest that it reads. */
#define DATA_FORMAT 6

/* The directory's entries. */
#define DATA_ROWS "rows"       /* the embedded engine's files */
#define DATA_LEDGER "ledger"   /* the ledger of consistency/ledger.h */
#define DATA_CONTENT "content" /* content files */
#define DATA_NODE "NODE"
#define DATA_RESERVE "RESERVE"
#define DATA_COLLECTED "COLLECTED" /* the time of the last collection (node/last_run.h) */
#define DATA_MAILDROPS_COLLECTED "MAILDROPS_COLLECTED"
#define DATA_FORMAT_FILE "FORMAT"
#define DATA_RENEWAL "RENEWAL_PENDING" /* exists from a rollback until UIDVALIDITY is renewed */
/* This file exists from a rollback until the queue is on hold. */
#define DATA_QUEUE_RESTORED "QUEUE_RESTORED"

struct data_directory {
	const char *path;
	int lock; /* descriptor of the lock file; -1: not open */
};

/* Makes the directory (mode 0700) when it is not there, and locks it. ERR_EXISTS: another process
 * has it. ERR_INVALID: its format is not ours, or a renewal of UIDVALIDITY is pending. */
MUST_CHECK struct error *data_directory_open(
	struct op *op, const char *path, struct data_directory *ret_directory);

/* Fails if data_directory_open() would refuse the directory's contents. It changes and locks
 * nothing. */
MUST_CHECK struct error *data_directory_check(struct op *op, const char *path);

/* As data_directory_open, but a pending renewal is accepted. */
MUST_CHECK struct error *data_directory_open_for_repair(
	struct op *op, const char *path, struct data_directory *ret_directory);

/* These two functions durably begin and end a renewal of UIDVALIDITY. In between,
 * data_directory_open() refuses the directory. */
MUST_CHECK struct error *data_directory_begin_renewal(struct op *op, const char *path);
MUST_CHECK struct error *data_directory_end_renewal(struct op *op, const char *path);
bool data_directory_needs_renewal(struct op *op, const char *path);

/* These two functions durably set and clear the mark that the queue must be put on hold, because
 * after a rollback its mail may have been sent already. Beginning a renewal sets the mark too. */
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

/* Creates the file DATA_RESERVE while the disk has room, and deletes it when the disk is full. A
 * start must write a few files, even on a disk that another program has filled. */
MUST_CHECK struct error *data_directory_make_room(
	struct op *op, const struct data_directory *directory);
