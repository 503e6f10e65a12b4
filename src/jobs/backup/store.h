#pragma once

/* The configured backup destination. It stores objects by name, and never replaces one. A name is
 * "manifests/…", "runs/…", "packs/…" or "copies/…". Any thread. */

#include "base/op.h"

struct backup_store;

/* Opens the configured destination. It reads the keys, but does not access the destination.
 * ERR_INVALID: no destination is set, or the settings cannot be used. */
MUST_CHECK struct error *backup_store_open(struct op *op, struct backup_store **ret_store);
/* Opens the directory `path` as a destination without encryption, instead of the configured one. */
struct backup_store *backup_store_new_directory(const char *path);
void backup_store_close(struct backup_store *store);

/* With `replaces`, an archived object counts as damaged. A run sets this, because it can copy the
 * data again. */
void backup_store_replace_archived(struct backup_store *store, bool replaces);

/* Returns the name of the encryption key, or an empty slice if there is none. */
struct slice backup_store_key_name(const struct backup_store *store);

/* Creates the folders of a destination that is a directory. A put never creates them, so puts fail
 * once the disk is unmounted. */
MUST_CHECK struct error *backup_store_prepare(struct op *op, struct backup_store *store);

/* Returns the name of an object's second copy. An object has a copy if losing it would lose more
 * than the messages in it. */
const char *backup_copy_name(struct arena *arena, const char *name);
/* Reverses backup_copy_name(). Any other name is returned unchanged. */
const char *backup_original_name(struct arena *arena, const char *name);

/* Writes the object's second copy, unless that copy exists. */
MUST_CHECK struct error *backup_store_copy(
	struct op *op, struct backup_store *store, const char *name);

/* Reads the bucket's default retention, and fails as s3_default_retention() does. */
MUST_CHECK struct error *backup_store_read_retention(struct op *op, struct backup_store *store);

/* Locks the object for the retention that has been read, from now. One thread at a time. */
MUST_CHECK struct error *backup_store_lock(
	struct op *op, struct backup_store *store, const char *name);

/* Writes an object durably. ERR_EXISTS: another object has the name. ERR_LIMIT: the destination is
 * full. */
MUST_CHECK struct error *backup_store_put(
	struct op *op, struct backup_store *store, const char *name, struct slice bytes);

/* Reads a range, clamped to the object. ERR_NOT_FOUND: no such object. ERR_CORRUPT: reading the
 * object keeps failing, although others can be read. ERR_DENIED: the object is in archive storage,
 * and must be thawed first. */
MUST_CHECK struct error *backup_store_get(struct op *op, struct backup_store *store,
	const char *name, uint64_t offset, uint64_t length, struct slice *ret_bytes);

struct backup_names {
	struct backup_object {
		const char *name;
		uint64_t size; /* UINT64_MAX: unknown */
		bool is_archived;
	} * items; /* sorted by name */
	size_t count;
};

/* Returns the object with this name, or NULL if it is not listed. */
const struct backup_object *backup_names_find(struct backup_names names, const char *name);

/* Lists the objects whose names begin with `prefix`, which must include at least the first
 * component and its slash, as in "packs/". */
MUST_CHECK struct error *backup_store_list(struct op *op, struct backup_store *store,
	const char *prefix, struct backup_names *ret_names);

/* Removing a missing object succeeds. */
MUST_CHECK struct error *backup_store_remove(
	struct op *op, struct backup_store *store, const char *name);

/* Compresses and checksums the bytes, and encrypts them if an encryption key is set. Encryption
 * binds the result to `key`. */
MUST_CHECK struct error *backup_store_seal(struct op *op, const struct backup_store *store,
	struct uuid key, struct slice plain, struct slice *ret_sealed);

/* Reverses backup_store_seal(). ERR_CORRUPT: the bytes are damaged. ERR_INVALID: their encryption
 * key is in neither key file. */
MUST_CHECK struct error *backup_store_unseal(struct op *op, const struct backup_store *store,
	struct uuid key, struct slice sealed, struct slice *ret_plain);

/* These two write and read an object that backup_store_seal() encodes as a whole. If the object is
 * damaged, the read falls back on its copy. */
MUST_CHECK struct error *backup_store_save(
	struct op *op, struct backup_store *store, const char *name, struct slice plain);
MUST_CHECK struct error *backup_store_load(
	struct op *op, struct backup_store *store, const char *name, struct slice *ret_plain);

/* Like backup_store_load(), but does not fall back on the copy. */
MUST_CHECK struct error *backup_store_load_one(
	struct op *op, struct backup_store *store, const char *name, struct slice *ret_plain);

/* Does the error mean that the destination refuses access to an existing object? A reader must not
 * skip such an object. */
static inline bool backup_error_is_refusal(const struct error *err)
{
	return err && err->kind == ERR_DENIED;
}

/* Is an object missing or damaged, so that another attempt would fail too? */
static inline bool backup_error_is_damage(const struct error *err)
{
	return err && (err->kind == ERR_NOT_FOUND || err->kind == ERR_CORRUPT);
}
