#include "storage/blob/blob_fallback.h"

#include <stdlib.h>

#include "base/digest.h"
#include "storage/blob/blob_defaults.h"
#include "storage/blob/blob_sealed.h"
#include "storage/schema/feature_level.h"

struct blob_fallback {
	struct blob_store store; /* `below` is the primary store */
	struct blob_store *fallback;
};

static struct blob_fallback *self(struct blob_store *store)
{
	return (struct blob_fallback *)store;
}

static struct error *fallback_put(struct blob_store *store, struct op *op, struct blob_id id,
	struct slice content, struct slice sha256, struct mutations *staged)
{
	return blob_put(store->below, op, id, content, sha256, staged);
}

static bool is_missing(const struct blob_part *part)
{
	return part->err && part->err->kind == ERR_NOT_FOUND;
}

static void read_missing(
	struct blob_store *from, struct op *op, struct blob_part *parts, size_t count)
{
	struct blob_part *missing = NULL;
	size_t missing_count = 0;
	for (size_t i = 0; i < count; i++)
		if (is_missing(&parts[i]))
			*ARENA_PUSH(&op->arena, missing, missing_count) = parts[i];
	if (!missing_count)
		return;

	blob_read_many(from, op, missing, missing_count);
	for (size_t i = 0; i < count; i++)
		if (is_missing(&parts[i]))
			parts[i] = *missing++;
}

/* Reads the part from the fallback store instead. A move between the stores may have left a damaged
 * copy, which must not hide the intact original. */
static void read_original(struct blob_store *fallback, struct op *op, struct blob_part *part)
{
	struct blob_part original = *part;
	blob_read_many(fallback, op, &original, 1);
	if (!original.err)
		*part = original;
}

/* The fallback store is not read during an outage of the primary one. It would answer "not found",
 * which would look like lost mail. */
static void fallback_read_many(
	struct blob_store *store, struct op *op, struct blob_part *parts, size_t count)
{
	blob_read_many(store->below, op, parts, count);
	/* A read that bypasses the cache is a verification. It must report the damage, because the
	 * fallback store will be removed later. */
	for (size_t i = 0; i < count && !op->bypasses_cache; i++)
		if (parts[i].err && parts[i].err->kind == ERR_CORRUPT)
			read_original(self(store)->fallback, op, &parts[i]);

	read_missing(self(store)->fallback, op, parts, count);
	/* The primary store is read again, because the content may have moved there between the two
	 * reads. */
	read_missing(store->below, op, parts, count);
}

/* Content is removed from the fallback store first. Otherwise a running move between the stores
 * could copy it back to the primary one unnoticed. */
static struct error *fallback_remove_many(
	struct blob_store *store, struct op *op, const struct blob_id *ids, size_t count)
{
	TRY(blob_remove_many(self(store)->fallback, op, ids, count));
	return blob_remove_many(store->below, op, ids, count);
}

static void fallback_close(struct blob_store *store)
{
	blob_store_close(store->below);
	blob_store_close(self(store)->fallback);
	free(store);
}

static const struct blob_ops fallback_ops = {
	.name = "fallback",
	.put = fallback_put,
	.read = blob_read_via_many,
	.read_many = fallback_read_many,
	.remove = blob_remove_via_many,
	.remove_many = fallback_remove_many,
	.list = blob_list_below,
	.clean_up = blob_clean_up_below,
	.close = fallback_close,
};

struct blob_store *blob_fallback_new(struct blob_store *primary, struct blob_store *fallback)
{
	struct blob_fallback *blobs = HEAP_NEW(struct blob_fallback);
	*blobs = (struct blob_fallback){{.ops = &fallback_ops,
						.below = primary,
						.is_outside_engine = primary->is_outside_engine},
		fallback};
	return &blobs->store;
}

struct error *blob_put_copy(struct blob_store *store, struct op *op, struct blob_id id,
	struct slice bytes, struct mutations *staged)
{
	uint8_t *digest = arena_alloc(&op->arena, SHA256_SIZE);
	sha256_of(bytes, digest);
	return blob_put(store, op, id, bytes, slice_of(digest, SHA256_SIZE), staged);
}

struct error *blob_ensure_copy(struct blob_store *store, struct op *op, struct blob_id id,
	struct slice bytes, bool *ret_was_written)
{
	struct slice stored;
	struct error *err = blob_read(store, op, id, 0, UINT64_MAX, &stored);
	*ret_was_written = err != NULL;
	if (err && err->kind == ERR_CORRUPT)
		TRY(blob_remove(store, op, id));
	else if (err && err->kind != ERR_NOT_FOUND)
		return err;

	if (err) {
		TRY(blob_put_copy(store, op, id, bytes, NULL));
		TRY(blob_read(store, op, id, 0, UINT64_MAX, &stored));
	}
	/* The stored copy may need a key that has been retired since it was made. */
	if (!slice_equal(stored, bytes) && blob_forms_agree(op, id, stored, bytes))
		return blob_is_inline(id) || !features_allow(FEATURE_LEVEL_9)
			       ? NULL
			       : blob_reencrypt(store, op, id, &(uint64_t){0});
	return slice_equal(stored, bytes)
		       ? NULL
		       : op_fail(op, ERR_CORRUPT,
				 "the two stores have different content under the id %s",
				 uuid_text(&op->arena, id.uuid));
}
