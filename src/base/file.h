#pragma once

/* File and folder operations. Every error names the path. Thread-safe. */

#include "base/digest.h"
#include "base/op.h"

/* Returns ERR_UNAVAILABLE with the path and the text of errno. */
struct error *file_fail(struct op *op, const char *what, const char *path);

/* Creates a folder with mode 0700, unless it exists. */
MUST_CHECK struct error *file_make_folder(struct op *op, const char *path);

/* A missing folder counts as empty. */
MUST_CHECK struct error *file_is_empty_folder(struct op *op, const char *path, bool *ret_is_empty);

/* Succeeds if the path does not exist. Does not follow symbolic links. */
MUST_CHECK struct error *file_remove_tree(struct op *op, const char *path);

/* Copies to a new file, mode 0600. ERR_NOT_FOUND: there is no `from`. */
MUST_CHECK struct error *file_copy(struct op *op, const char *from, const char *to);

/* Syncs a file's bytes, or a folder's entries. */
MUST_CHECK struct error *file_sync(struct op *op, const char *path);

/* Makes the name of a new file or folder durable. */
MUST_CHECK struct error *file_sync_name(struct op *op, const char *path);

/* Syncs the whole file system that has this path. */
MUST_CHECK struct error *file_sync_all(struct op *op, const char *path);

/* Writes all bytes to a descriptor. After a failure, errno has the reason. */
MUST_CHECK bool file_write_all(int file, struct slice bytes);

/* Opens a file with O_WRONLY and the `flags`, writes the bytes and syncs them. A new file has mode
 * 0600, and its name is not synced. After a failure, errno has the reason. */
MUST_CHECK struct error *file_write(struct op *op, const char *path, int flags, struct slice bytes);

/* Renames a file, and makes the new name durable. */
MUST_CHECK struct error *file_rename(struct op *op, const char *from, const char *to);

/* Creates or replaces a file durably, through PATH.new, so that a crash leaves either all of the
 * old bytes or all of the new. The umask decides the mode. */
MUST_CHECK struct error *file_replace(struct op *op, const char *path, struct slice bytes);

/* `tick` is called for each piece that is read. An error stops the copy. */
struct file_watch {
	struct error *(*tick)(struct op *op, void *context, uint64_t bytes);
	/* Optional. Called just before the copy is marked as complete; an error prevents that. */
	struct error *(*confirm)(struct op *op, void *context);
	void *context;
};

/* Computes the size and hexadecimal SHA-256 of `from`, and copies it to `to` unless that is NULL.
 * `to` must not exist, and is not synced. ERR_NOT_FOUND: `from` does not exist. */
MUST_CHECK struct error *file_digest(struct op *op, const char *from, const char *to,
	const struct file_watch *watch, uint64_t *ret_size,
	char ret_hex[static SHA256_HEX_SIZE + 1]);

struct file_found {
	const char *path; /* relative to the walk's root */
	uint64_t size;
	uint64_t mtime_ns;
	uint64_t inode;
};

/* Calls `each` for every regular file below the folder, in no order, and releases the operation's
 * arena after each. It skips ".new" files: they are still being written, nothing refers to them,
 * and they may be renamed at any moment. */
MUST_CHECK struct error *file_walk(struct op *op, const char *folder,
	struct error *(*each)(struct op *op, void *context, const struct file_found *file),
	void *context);
