#include "storage/blob/blob_defaults.h"

struct error *blob_read_via_many(struct blob_store *store, struct op *op, struct blob_id id,
	uint64_t offset, uint64_t length, struct slice *ret_bytes)
{
	struct blob_part part = {.id = id, .offset = offset, .length = length};
	store->ops->read_many(store, op, &part, 1);
	TRY(part.err);
	*ret_bytes = part.bytes;
	return NULL;
}

struct error *blob_remove_via_many(struct blob_store *store, struct op *op, struct blob_id id)
{
	return store->ops->remove_many(store, op, &id, 1);
}

struct error *blob_list_below(struct blob_store *store, struct op *op, struct slice after,
	size_t limit, struct blob_id **ret_ids, size_t *ret_count)
{
	return blob_list(store->below, op, after, limit, ret_ids, ret_count);
}

struct error *blob_clean_up_below(
	struct blob_store *store, struct op *op, uint64_t before_us, size_t *ret_removed)
{
	return blob_clean_up(store->below, op, before_us, ret_removed);
}

struct error *blob_replace_via_put(
	struct blob_store *store, struct op *op, struct blob_id id, struct slice bytes)
{
	uint8_t digest[SHA256_SIZE];
	if (!bytes.ptr)
		return NULL;
	sha256_of(bytes, digest);
	return blob_put(store, op, id, bytes, slice_of(digest, sizeof(digest)), NULL);
}
