/* Stores a backup's objects in a directory or an S3 bucket, and compresses, checksums and encrypts
 * them. An object is never overwritten. backup_store_load() falls back to an object's second copy
 * under "copies/". After a failed read, a read of another object shows whether the cause is damage
 * or an outage. */

#include "jobs/backup/store.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/hash_map.h"
#include "base/sync.h"
#include "jobs/backup/directory.h"
#include "jobs/backup/settings.h"
#include "base/digest.h"
#include "storage/bucket/blob_s3.h"
#include "storage/blob/blob_sealed.h"
#include "storage/blob/seal.h"
#include "storage/engine/row_cipher.h"

#define COPIES "copies/"
#define READ_TRIES 5

struct backup_store {
	struct op op;  /* its arena holds the keys */
	struct s3 *s3; /* NULL: the destination is `directory` */
	const char *directory;
	bool is_writable, replaces_archived;
	struct seal_keys keys; /* of backup.key_file */
	const struct seal_keys *encrypting;
	struct s3_retention retention; /* read when it is first needed */
	struct mutex lock;             /* guards the members below */
	char *readable;                /* the name of an object that was read successfully */
	struct hash_map unreadable;    /* the names of the objects whose reads kept failing */
};

/* A backup without a key of its own is encrypted with the content keys if the store's rows are
 * encrypted, because the rows reach the backup decrypted. */
static void choose_keys(struct backup_store *store)
{
	store->encrypting = !store->keys.count && row_cipher_is_on()
				    ? keyring_keys(&content_keyring)
				    : &store->keys;
}

struct backup_store *backup_store_new_directory(const char *path)
{
	struct backup_store *store = HEAP_NEW(struct backup_store);
	op_init(&store->op, "backup");
	mutex_init(&store->lock);
	store->directory = arena_cstr(&store->op.arena, slice_from_cstr(path));
	store->is_writable = true;
	choose_keys(store);
	return store;
}

static struct error *read_keys(struct backup_store *store)
{
	struct op *op = &store->op;
	TRY(blob_sealed_load_keys(op));
	struct error *err = seal_keys_read(op, backup_config.key_file, &store->keys);
	choose_keys(store);
	return err ? op_fail(op, ERR_INVALID, "backup.key_file: %s", err->message) : NULL;
}

/* One request carries a whole pack, with the checksum that a locked bucket requires. */
static struct error *open_bucket(struct backup_store *store)
{
	const struct s3_config *content = &blob_s3_config.client;
	struct s3_config config = backup_config.s3;
	config.sends_md5 = true;
	config.reloaded = &backup_config.s3;
	config.connect_ms = content->connect_ms;
	config.stall_ms = content->stall_ms;
	config.tries = content->tries;
	config.parallel = content->parallel;
	config.part_bytes = MIB(1024);
	return s3_new(&store->op, &config, &store->s3);
}

struct error *backup_store_open(struct op *op, struct backup_store **ret_store)
{
	if (!backup_is_configured())
		return op_fail(op, ERR_INVALID,
			"the backup has no destination; set backup.directory or backup.s3_bucket");
	struct backup_store *store = backup_store_new_directory(backup_config.directory);
	store->is_writable = backup_is_writable();
	struct error *err = read_keys(store);
	if (!err && backup_config.s3.bucket)
		err = open_bucket(store);
	if (err) {
		err = op_error_copy(op, err);
		backup_store_close(store);
		return err;
	}
	*ret_store = store;
	return NULL;
}

void backup_store_close(struct backup_store *store)
{
	if (!store)
		return;
	if (store->s3)
		s3_free(store->s3);
	seal_keys_wipe(&store->keys);
	hash_map_done(&store->unreadable);
	mutex_done(&store->lock);
	free(store->readable);
	op_done(&store->op);
	free(store);
}

void backup_store_replace_archived(struct backup_store *store, bool replaces)
{
	store->replaces_archived = replaces;
}

struct slice backup_store_key_name(const struct backup_store *store)
{
	return store->encrypting->count ? seal_key_name(store->encrypting->items) : SLICE_NONE;
}

static struct slice key_of(struct op *op, const char *name)
{
	const char *prefix = backup_config.s3_prefix;
	return slice_printf(&op->arena, "%s%s", prefix ? prefix : "", name);
}

const char *backup_copy_name(struct arena *arena, const char *name)
{
	char *copy = arena_printf(arena, COPIES "%s", name);
	char *slash = strchr(copy + strlen(COPIES), '/');
	if (slash)
		*slash = '.';
	return copy;
}

const char *backup_original_name(struct arena *arena, const char *name)
{
	if (strncmp(name, COPIES, strlen(COPIES)) != 0)
		return name;
	char *original = arena_printf(arena, "%s", name + strlen(COPIES));
	char *dot = strchr(original, '.');
	if (dot)
		*dot = '/';
	return original;
}

/* ---- Reading ---- */

static struct error *find_oldest_version(
	struct op *op, struct backup_store *store, struct s3_get *get)
{
	struct s3_objects found;
	TRY(s3_list_oldest_versions(op, store->s3, get->key, &found));
	if (!found.count || !slice_equal(found.items->key, get->key))
		return op_fail(op, ERR_NOT_FOUND, "the bucket has no version of " SLICE_FMT,
			SLICE_ARG(get->key));
	get->version = found.items->version;
	return NULL;
}

static struct error *get_once(struct op *op, struct backup_store *store, const char *name,
	uint64_t offset, uint64_t length, struct slice *ret_bytes)
{
	if (!store->s3)
		return backup_directory_get(op, store->directory, name, offset, length, ret_bytes);
	struct s3_get get = {.key = key_of(op, name), .offset = offset, .length = length};
	if (backup_config.reads_versions)
		TRY(find_oldest_version(op, store, &get));
	s3_get_many(op, store->s3, &get, 1);
	*ret_bytes = get.bytes;
	if (get.err && get.is_archived)
		return op_fail(op, store->replaces_archived ? ERR_CORRUPT : ERR_DENIED,
			"%s is in an archive class; thaw the backup's objects with the store's "
			"RestoreObject, and repeat the command",
			name);
	return get.err;
}

static void note_read(struct backup_store *store, const char *name, bool is_readable)
{
	AUTO_LOCK(&store->lock);
	if (!is_readable)
		hash_map_put(&store->unreadable, slice_from_cstr(name), store);
	else if (!store->readable)
		store->readable = heap_cstr(slice_from_cstr(name));
}

/* A restore skips damage but waits for an outage, so the two must not be confused. After a failed
 * read, a read of another object that was readable before shows which it is. That read also detects
 * an unmounted disk. */
struct error *backup_store_get(struct op *op, struct backup_store *store, const char *name,
	uint64_t offset, uint64_t length, struct slice *ret_bytes)
{
	mutex_lock(&store->lock);
	const char *other = store->readable;
	const unsigned most =
		hash_map_find(&store->unreadable, slice_from_cstr(name)) ? 1 : READ_TRIES;
	mutex_unlock(&store->lock);
	for (unsigned tries = 1;; tries++) {
		struct slice byte;
		struct error *err = get_once(op, store, name, offset, length, ret_bytes);
		if (!err)
			note_read(store, name, true);
		if (!err || !other || (store->s3 && backup_error_is_refusal(err)))
			return err;
		const struct error *outage = get_once(op, store, other, 0, 1, &byte);
		if (outage)
			return op_fail(op, ERR_UNAVAILABLE, "%s", error_chain(&op->arena, outage));
		if (backup_error_is_damage(err))
			return err;
		if (tries == most) {
			note_read(store, name, false);
			return op_fail(op, ERR_CORRUPT, "%s", error_chain(&op->arena, err));
		}
		clock_sleep_ns(backoff(NS_PER_S, 8 * NS_PER_S, tries));
	}
}

static struct error *list_bucket(
	struct op *op, struct backup_store *store, const char *prefix, struct backup_names *names)
{
	const size_t skipped = key_of(op, "").len;
	struct s3_objects found;
	TRY((backup_config.reads_versions ? s3_list_oldest_versions : s3_list_all)(
		op, store->s3, key_of(op, prefix), &found));
	*names = (struct backup_names){
		ARENA_ARRAY(&op->arena, struct backup_object, found.count + 1), found.count};
	for (size_t i = 0; i < found.count; i++)
		names->items[i] = (struct backup_object){
			arena_cstr(&op->arena, slice_from(found.items[i].key, skipped)),
			found.items[i].size, found.items[i].is_archived};
	return NULL;
}

static int compare_names(const void *left, const void *right)
{
	return strcmp(((const struct backup_object *)left)->name,
		((const struct backup_object *)right)->name);
}

struct error *backup_store_list(struct op *op, struct backup_store *store, const char *prefix,
	struct backup_names *ret_names)
{
	*ret_names = (struct backup_names){0};
	TRY(store->s3 ? list_bucket(op, store, prefix, ret_names)
		      : backup_directory_list(op, store->directory, prefix, ret_names));
	if (ret_names->count)
		qsort(ret_names->items, ret_names->count, sizeof(*ret_names->items), compare_names);
	return NULL;
}

const struct backup_object *backup_names_find(struct backup_names names, const char *name)
{
	const struct backup_object wanted = {name, 0};
	return names.count ? bsearch(&wanted, names.items, names.count, sizeof(*names.items),
				     compare_names)
			   : NULL;
}

/* ---- Writing ---- */

static struct error *require_writable(struct op *op, const struct backup_store *store)
{
	return store->is_writable ? NULL : op_fail(op, ERR_INVALID, "the backup is read-only");
}

struct error *backup_store_prepare(struct op *op, struct backup_store *store)
{
	TRY(require_writable(op, store));
	return store->s3 ? NULL : backup_directory_prepare(op, store->directory);
}

/* In a bucket, a read first checks that the object does not exist, because some S3 servers refuse
 * or ignore a conditional PUT. */
struct error *backup_store_put(
	struct op *op, struct backup_store *store, const char *name, struct slice bytes)
{
	uint8_t digest[SHA256_SIZE];
	struct slice byte;
	TRY(require_writable(op, store));
	if (!store->s3)
		return backup_directory_put(op, store->directory, name, bytes);
	struct error *err = get_once(op, store, name, 0, 1, &byte);
	if (!err || err->kind != ERR_NOT_FOUND)
		return err ? err : op_fail(op, ERR_EXISTS, "%s already exists", name);
	sha256_of(bytes, digest);
	return s3_put(op, store->s3, key_of(op, name), bytes,
		(struct s3_metadata){slice_of(digest, sizeof(digest))});
}

struct error *backup_store_copy(struct op *op, struct backup_store *store, const char *name)
{
	struct slice plain;
	TRY(backup_store_load(op, store, name, &plain));
	struct error *err = backup_store_save(op, store, backup_copy_name(&op->arena, name), plain);
	return err && err->kind == ERR_EXISTS ? NULL : err;
}

struct error *backup_store_read_retention(struct op *op, struct backup_store *store)
{
	return store->s3 ? s3_default_retention(op, store->s3, &store->retention)
			 : op_fail(op, ERR_NOT_FOUND, "only a bucket has locks");
}

struct error *backup_store_lock(struct op *op, struct backup_store *store, const char *name)
{
	TRY(require_writable(op, store));
	return s3_extend_retention(op, store->s3, key_of(op, name), store->retention);
}

/* The caller must not read from the same store concurrently. */
struct error *backup_store_remove(struct op *op, struct backup_store *store, const char *name)
{
	TRY(require_writable(op, store));
	if (store->readable && strcmp(store->readable, name) == 0) {
		free(store->readable);
		store->readable = NULL;
	}
	return store->s3 ? s3_remove(op, store->s3, key_of(op, name))
			 : backup_directory_remove(op, store->directory, name);
}

/* ---- Compression, checksums and encryption ---- */

struct error *backup_store_seal(struct op *op, const struct backup_store *store, struct uuid key,
	struct slice plain, struct slice *ret_sealed)
{
	uint8_t digest[SHA256_SIZE];
	sha256_of(plain, digest);
	return seal(op, store->encrypting, true, (struct blob_id){key}, plain,
		slice_of(digest, sizeof(digest)), ret_sealed);
}

struct error *backup_store_unseal(struct op *op, const struct backup_store *store, struct uuid key,
	struct slice sealed, struct slice *ret_plain)
{
	struct seal_header header;
	size_t missing;
	TRY(seal_read_header(op, sealed, &header, &missing));
	if (missing)
		return op_fail(op, ERR_CORRUPT, "it is truncated");
	const struct seal_span span = seal_span_of(&header, 0, header.size);
	struct error *err = seal_open(op, &store->keys, (struct blob_id){key}, &header, &span,
		slice_from(sealed, span.from), ret_plain);
	/* The content keys are tried too, because backup.key_file and content.key_file may have
	 * different keys of the same name. */
	const struct seal_keys *content_keys = keyring_keys(&content_keyring);
	if (err && seal_keys_find(content_keys, header.key_id))
		err = seal_open(op, content_keys, (struct blob_id){key}, &header, &span,
			slice_from(sealed, span.from), ret_plain);
	if (err && err->kind == ERR_UNAVAILABLE)
		return op_fail(op, ERR_INVALID,
			"it requires a key that is not in backup.key_file or content.key_file: "
			"%.*s",
			SEAL_KEY_ID_BYTES, header.key_id.ptr);
	TRY(err);
	if (!seal_matches_checksum(&header, *ret_plain))
		return op_fail(op, ERR_CORRUPT, "it fails its checksum");
	return NULL;
}

struct error *backup_store_save(
	struct op *op, struct backup_store *store, const char *name, struct slice plain)
{
	struct slice sealed;
	TRY(backup_store_seal(op, store, (struct uuid){0}, plain, &sealed));
	return backup_store_put(op, store, name, sealed);
}

struct error *backup_store_load_one(
	struct op *op, struct backup_store *store, const char *name, struct slice *ret_plain)
{
	struct slice sealed;
	struct error *err = backup_store_get(op, store, name, 0, UINT64_MAX, &sealed);
	if (!err)
		err = backup_store_unseal(op, store, (struct uuid){0}, sealed, ret_plain);
	return err ? op_fail(op, err->kind, "cannot read %s: %s", name,
			     error_chain(&op->arena, err))
		   : NULL;
}

struct error *backup_store_load(
	struct op *op, struct backup_store *store, const char *name, struct slice *ret_plain)
{
	struct error *err = backup_store_load_one(op, store, name, ret_plain);
	if (!err)
		return NULL;
	struct error *again =
		backup_store_load_one(op, store, backup_copy_name(&op->arena, name), ret_plain);
	return !again || error_is_outage(again) || backup_error_is_refusal(again) ? again : err;
}
