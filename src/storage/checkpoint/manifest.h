#pragma once

/* A backup's manifest lists its files, each with the SHA-256 under which the folder stores it. It
 * has one JSON object per line, and ends with its own SHA-256. It is written last and atomically,
 * so an interrupted backup has none. */

#include "base/hash_map.h"
#include "base/op.h"

struct backup_file {
	struct slice path; /* relative to the data directory */
	uint64_t size;
	uint64_t mtime_ns; /* with size and inode, identifies an unchanged file */
	uint64_t inode;
	struct slice sha256; /* in hex */
};

struct backup_manifest {
	const char *id; /* the UTC time of the backup, so ids sort by age */
	uint64_t taken_us;
	const char *version;       /* the version of the program that took the backup */
	const char *content_store; /* as content.store names it */
	struct backup_file *files;
	size_t count;
	size_t capacity;
	uint64_t bytes;
	/* The new files, which this backup had to copy. */
	uint64_t copied_files;
	uint64_t copied_bytes;
};

/* Borrows the file's strings. */
void manifest_add(
	struct arena *arena, struct backup_manifest *manifest, const struct backup_file *file);

/* Writes the manifest durably and atomically. `temporary` must be on the same file system. */
MUST_CHECK struct error *manifest_write(struct op *op, const struct backup_manifest *manifest,
	const char *temporary, const char *path);

/* ERR_CORRUPT: the manifest is damaged. */
MUST_CHECK struct error *manifest_read(
	struct op *op, const char *path, struct backup_manifest *ret_manifest);

/* Parses a manifest. Its strings are in the operation's arena. */
MUST_CHECK struct error *manifest_parse(
	struct op *op, struct slice text, struct backup_manifest *ret_manifest);
