#pragma once

/* A folder of backups. `backups` has the manifest of each, and `objects` has their files by
 * SHA-256, so that a file that several share is stored once. Only one process writes at a time. */

#include "base/file.h"
#include "storage/checkpoint/manifest.h"

struct backup_folder {
	const char *path;
	int lock; /* descriptor; -1: none */
};

enum backup_use { BACKUP_READS, BACKUP_WRITES };

/* Opens and locks the folder. For writing, it is created if missing, and an empty folder is
 * accepted. Borrows the path. ERR_INVALID: it is not a backup folder. ERR_EXISTS: another process
 * holds a conflicting lock. */
MUST_CHECK struct error *backup_folder_open(
	struct op *op, const char *path, enum backup_use use, struct backup_folder *ret_folder);
void backup_folder_close(struct backup_folder *folder);

/* Lists the ids of the complete backups, oldest first. */
MUST_CHECK struct error *backup_folder_list(struct op *op, const struct backup_folder *folder,
	const char ***ret_ids, size_t *ret_count);

/* Reads a backup's manifest, or the latest one if `id` is NULL. May return ERR_NOT_FOUND or
 * ERR_CORRUPT. */
MUST_CHECK struct error *backup_folder_manifest(struct op *op, const struct backup_folder *folder,
	const char *id, struct backup_manifest *ret_manifest);

const char *backup_folder_manifest_path(
	struct arena *arena, const struct backup_folder *folder, const char *id);
const char *backup_folder_object(
	struct arena *arena, const struct backup_folder *folder, struct slice sha256);
/* Returns the path for a file that is being written. Leftovers are removed when the folder is
 * opened for writing. */
const char *backup_folder_temporary(struct arena *arena, const struct backup_folder *folder);

/* ---- Taking, verifying, restoring and removing backups ---- */

/* A directory tree that a backup copies. */
struct backup_tree {
	const char *folder;
	const char *prefix; /* prepended to its files' paths in the backup; may be "" */
};

/* Copies the files that the folder lacks, and writes the manifest last. The caller sets the
 * manifest's id, time, version and store. With `is_full`, existing objects are not trusted, and
 * every file is copied again. */
MUST_CHECK struct error *backup_take(struct op *op, const struct backup_folder *folder,
	const struct backup_tree *sources, size_t source_count, bool is_full,
	const struct file_watch *watch, struct backup_manifest *inout_manifest);

struct backup_verdict {
	uint64_t backups;
	uint64_t files; /* the number of distinct files */
	uint64_t bytes;
	uint64_t damaged; /* including damaged manifests */
	uint64_t missing;
};

/* Verifies every file of one backup, or of all if `id` is NULL, against its SHA-256. The callback
 * gets a sentence for each fault. */
MUST_CHECK struct error *backup_verify(struct op *op, const struct backup_folder *folder,
	const char *id, void (*tell)(const char *fault), struct backup_verdict *ret_verdict);

/* Restores a backup into a missing or empty folder, and verifies each file's SHA-256. The file
 * `last` is restored last. Until then it has a placeholder instead of a format number, so the
 * server refuses an incomplete restore. The watch's `confirm` runs just before the placeholder is
 * replaced. ERR_EXISTS: the folder is not empty. ERR_CORRUPT: the backup is damaged. */
MUST_CHECK struct error *backup_restore(struct op *op, const struct backup_folder *folder,
	const struct backup_manifest *manifest, const char *target, const char *last,
	const struct file_watch *watch);

/* Removes a backup's manifest and the objects that no other backup needs, and counts the bytes
 * freed. ERR_CORRUPT: another manifest is unreadable, so the objects that it needs are unknown. */
MUST_CHECK struct error *backup_remove(
	struct op *op, const struct backup_folder *folder, const char *id, uint64_t *ret_bytes);

/* Removes the files that a failed backup has copied. */
MUST_CHECK struct error *backup_remove_unused(struct op *op, const struct backup_folder *folder);
