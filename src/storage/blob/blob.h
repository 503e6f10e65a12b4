#pragma once

/* The interface of a content store, which keeps immutable blobs by id. An id belongs to one blob,
 * is never reused and is not a hash. Only a blob's encryption may change. A SHA-256 stored with the
 * blob detects damage. Thread-safe. */

#include "base/digest.h"
#include "storage/engine/engine.h"
#include "storage/schema/keys.h"

struct blob_store;
struct blob_owner;

/* One read in a call of blob_read_many(). */
struct blob_part {
	struct blob_id id;
	uint64_t offset;
	uint64_t length; /* UINT64_MAX: to the end */
	/* A store may verify the content by a faster checksum than SHA-256. blob_sealed.c sets
	 * this, so backups and copies, which read below that layer, always verify the SHA-256. */
	bool accepts_xxh3;

	/* Results, in the operation's arena. */
	struct error *err;
	struct slice bytes;
};

struct blob_ops {
	const char *name;
	struct error *(*put)(struct blob_store *store, struct op *op, struct blob_id id,
		struct slice content, struct slice sha256, struct mutations *staged);
	struct error *(*read)(struct blob_store *store, struct op *op, struct blob_id id,
		uint64_t offset, uint64_t length, struct slice *ret_bytes);
	/* Optional. Without it, the parts are read one by one. */
	void (*read_many)(
		struct blob_store *store, struct op *op, struct blob_part *parts, size_t count);
	struct error *(*remove)(struct blob_store *store, struct op *op, struct blob_id id);
	/* Optional. Without it, the blobs are removed one by one. */
	struct error *(*remove_many)(
		struct blob_store *store, struct op *op, const struct blob_id *ids, size_t count);
	struct error *(*list)(struct blob_store *store, struct op *op, struct slice after,
		size_t limit, struct blob_id **ret_ids, size_t *ret_count);
	/* NULL if an interrupted put leaves nothing behind. */
	struct error *(*clean_up)(
		struct blob_store *store, struct op *op, uint64_t before_us, size_t *ret_removed);
	/* NULL in a layer that would only pass the call on. */
	struct error *(*replace)(
		struct blob_store *store, struct op *op, struct blob_id id, struct slice bytes);
	void (*close)(struct blob_store *store);
};

struct blob_store {
	const struct blob_ops *ops;
	/* The store that this one wraps, and closes with itself; or NULL. */
	struct blob_store *below;
	/* Puts go somewhere other than the engine, so rows can be written at the same time. */
	bool is_outside_engine;
	/* New content up to this size is stored inline, in its message's partition. 0 disables
	 * that. */
	uint64_t inline_max;
	/* The number of requests that one command may make in parallel. It is set only on the
	 * outermost store, and only if that is remote. */
	size_t ahead_width;
	/* Set on the outermost store if other installations can reach the same objects; borrowed.
	 */
	struct blob_owner *owner;
	/* The layer that encrypts content, or NULL; borrowed. See blob_encrypt_value(). */
	struct blob_store *encrypter;
};

/* The id says where the content is, so no row or setting has to. A version 8 UUID means inline, in
 * the partition of the message with the same id. Any other means the content store. */
static inline bool blob_is_inline(struct blob_id id)
{
	return uuid_version(id.uuid) == 8;
}

static inline struct blob_id blob_new_inline_id(void)
{
	return (struct blob_id){uuid_v8()};
}

/* Returns an id for new content of this size. */
static inline struct blob_id blob_new_id(const struct blob_store *store, uint64_t size)
{
	bool is_small = store->inline_max && size <= store->inline_max;
	return is_small ? blob_new_inline_id() : (struct blob_id){uuid_v7()};
}

/* Returns when the id was made, from its first 48 bits, which are milliseconds (RFC 9562 5.7). */
static inline uint64_t blob_put_us(struct blob_id id)
{
	uint64_t ms = 0;
	for (int i = 0; i < 6; i++)
		ms = ms << 8 | id.uuid.bytes[i];
	return ms * 1000;
}

static inline bool blob_is_outside_engine(const struct blob_store *store, struct blob_id id)
{
	return store->is_outside_engine && !blob_is_inline(id);
}

/* Stores content. If `staged` is given, a store may add small content to it instead; the content
 * then becomes durable when the caller writes those mutations. Otherwise it is durable on success.
 * ERR_UNAVAILABLE: nothing was written. ERR_UNCERTAIN: some or all of it may be stored, and must be
 * left to garbage collection. */
MUST_CHECK static inline struct error *blob_put(struct blob_store *store, struct op *op,
	struct blob_id id, struct slice content, struct slice sha256, struct mutations *staged)
{
	return store->ops->put(store, op, id, content, sha256, staged);
}

/* Reads `length` bytes from `offset`, clamped to the blob. Returns ERR_NOT_FOUND if it is missing,
 * and ERR_CORRUPT if a blob that is read whole fails its checksum. */
MUST_CHECK static inline struct error *blob_read(struct blob_store *store, struct op *op,
	struct blob_id id, uint64_t offset, uint64_t length, struct slice *ret_bytes)
{
	return store->ops->read(store, op, id, offset, length, ret_bytes);
}

/* Performs several reads, concurrently if the store can. Each read has its own error. */
static inline void blob_read_many(
	struct blob_store *store, struct op *op, struct blob_part *parts, size_t count)
{
	if (store->ops->read_many) {
		store->ops->read_many(store, op, parts, count);
		return;
	}
	for (size_t i = 0; i < count; i++)
		parts[i].err = blob_read(
			store, op, parts[i].id, parts[i].offset, parts[i].length, &parts[i].bytes);
}

/* Replaces a blob's stored bytes with another encryption of the same content. After a crash or an
 * error the blob has either the old bytes or the new ones, but a read during the call may get
 * ERR_CORRUPT. With SLICE_NONE, it only removes what an interrupted call has left of the old bytes.
 * It is not for inline content, which is encrypted again with its row. */
MUST_CHECK static inline struct error *blob_replace(
	struct blob_store *store, struct op *op, struct blob_id id, struct slice bytes)
{
	while (!store->ops->replace && store->below)
		store = store->below;
	return store->ops->replace ? store->ops->replace(store, op, id, bytes)
				   : op_fail(op, ERR_INTERNAL, "the store cannot replace content");
}

/* Removing a missing blob succeeds. */
MUST_CHECK static inline struct error *blob_remove(
	struct blob_store *store, struct op *op, struct blob_id id)
{
	return store->ops->remove(store, op, id);
}

/* After an error, some of the blobs may have been removed. */
MUST_CHECK static inline struct error *blob_remove_many(
	struct blob_store *store, struct op *op, const struct blob_id *ids, size_t count)
{
	if (store->ops->remove_many)
		return store->ops->remove_many(store, op, ids, count);
	for (size_t i = 0; i < count; i++)
		TRY(blob_remove(store, op, ids[i]));
	return NULL;
}

/* Lists ids in the store's own order, starting after `after` (16 bytes, or empty). For audits. */
MUST_CHECK static inline struct error *blob_list(struct blob_store *store, struct op *op,
	struct slice after, size_t limit, struct blob_id **ret_ids, size_t *ret_count)
{
	return store->ops->list(store, op, after, limit, ret_ids, ret_count);
}

/* Is everything in the store known to be this installation's? Only then may content that no row
 * refers to be removed. Asks the store each time; see blob_owner.h. */
MUST_CHECK struct error *blob_is_exclusive(struct blob_store *store, struct op *op, bool *ret_is);

/* Removes the leftovers of unfinished puts that began before `before_us` (microseconds since 1970).
 * They are not blobs, but they take space. Does nothing unless blob_is_exclusive() is true. */
MUST_CHECK static inline struct error *blob_clean_up(
	struct blob_store *store, struct op *op, uint64_t before_us, size_t *ret_removed)
{
	bool is_exclusive;
	*ret_removed = 0;
	TRY(blob_is_exclusive(store, op, &is_exclusive));
	return is_exclusive && store->ops->clean_up
		       ? store->ops->clean_up(store, op, before_us, ret_removed)
		       : NULL;
}

static inline void blob_store_close(struct blob_store *store)
{
	if (store)
		store->ops->close(store);
}

/* Creates a store that keeps content in the engine's own `blob` table (on RocksDB: in its blob
 * files). */
struct blob_store *blob_engine_new(struct engine *engine);

/* Stores content as files under `folder`, which is created if missing, in two levels of 256
 * folders. A put that would leave less than `min_free` bytes on the disk is refused. */
MUST_CHECK struct error *blob_file_open(
	struct op *op, const char *folder, uint64_t min_free, struct blob_store **ret_store);
