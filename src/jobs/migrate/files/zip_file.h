#pragma once

/* Writes a ZIP file whose entries have extra fields, which libarchive cannot. Entries are stored
 * uncompressed and describe themselves, so an unfinished file can be continued, and no list of them
 * is kept in memory. */

#include "base/buf.h"
#include "base/op.h"

/* At most this many bytes, or a single larger entry, are written but not yet synced. */
#define ZIP_UNSYNCED_MAX MIB(16)

struct zip_file {
	int fd;
	uint64_t end; /* the end of the last complete entry */
	uint64_t synced;
};

struct zip_entry {
	struct slice name; /* UTF-8; a folder's name ends in a slash */
	struct slice extra, content;
	uint64_t time_us;
};

/* An extra field's id is given as its two bytes. */
void zip_extra_add(struct buf *extra, const char id[static 2], struct slice value);
void zip_extra_add_number(struct buf *extra, const char id[static 2], uint64_t value);
struct slice zip_extra_find(struct slice extra, const char id[static 2]);
uint64_t zip_number(struct slice little_endian);

/* Calls `visit` with the extra fields of each entry that is certain to be complete, and truncates
 * the file after those entries. */
MUST_CHECK struct error *zip_resume(struct op *op, struct zip_file *zip,
	void (*visit)(void *context, struct slice extra), void *context);

/* Appends an entry. Characters of its name that would escape the directory in which it is unpacked
 * become underscores. */
MUST_CHECK struct error *zip_add(
	struct op *op, struct zip_file *zip, const struct zip_entry *entry);

/* Writes the central directory, and syncs. */
MUST_CHECK struct error *zip_finish(struct op *op, const struct zip_file *zip);
