#pragma once

/* File access for the Maildir and mbox readers. The tree may belong to an untrusted user, so a
 * symbolic link is never opened as a file. */

#include <sys/stat.h>

#include "base/op.h"

struct file_entry {
	const char *path;
	const char *name; /* the last component of `path` */
	mode_t mode;      /* 0 if the entry disappeared or cannot be examined */
	bool is_empty;
	uint64_t mtime_us;
};

struct file_list {
	struct file_entry *items;
	size_t count;
};

/* Appends a directory's entries, sorted by name, in the operation's arena. */
MUST_CHECK struct error *file_list_add(
	struct op *op, const char *directory, struct file_list *list);

/* True for a directory, but not for a link to one. */
bool file_is_directory(struct op *op, const char *parent, const char *name);

/* Maps a regular file. An empty file gives an empty slice. */
MUST_CHECK struct error *file_map(struct op *op, const char *path, struct slice *ret_bytes);
void file_unmap(struct slice bytes);

/* Reads a small text file as UTF-8 with LF line ends and without a byte order mark. A missing file
 * gives SLICE_NONE. */
MUST_CHECK struct error *file_read_text(struct op *op, const char *directory, const char *name,
	size_t max_bytes, struct slice *ret_text);

/* True if mail programs keep indexes or settings, and no mail, under this name. */
bool file_is_bookkeeping(const char *name, bool is_directory);

/* Says why an entry that is neither a regular file nor a directory is skipped. */
const char *file_skip_reason(const struct file_entry *entry);

/* Makes an error from errno: "cannot `verb` `path`: reason". */
MUST_CHECK struct error *file_error(struct op *op, const char *verb, const char *path);
