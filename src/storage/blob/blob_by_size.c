#include "storage/blob/blob_by_size.h"

#include <stdlib.h>

#include "storage/blob/blob_defaults.h"

struct blob_by_size {
	struct blob_store store;
	struct blob_store *rows;
	struct blob_store *files;
	uint64_t large;
};

static struct blob_by_size *self(struct blob_store *store)
{
	return (struct blob_by_size *)store;
}

static struct error *by_size_put(struct blob_store *store, struct op *op, struct blob_id id,
	struct slice content, struct slice sha256, struct mutations *staged)
{
	bool is_large = content.len >= self(store)->large;
	return blob_put(
		is_large ? self(store)->files : self(store)->rows, op, id, content, sha256, staged);
}

static void by_size_read_many(
	struct blob_store *store, struct op *op, struct blob_part *parts, size_t count)
{
	/* The parts are read one at a time, so that a damaged row fails only its own part. */
	for (size_t i = 0; i < count; i++) {
		blob_read_many(self(store)->rows, op, &parts[i], 1);
		if (parts[i].err && parts[i].err->kind == ERR_NOT_FOUND)
			blob_read_many(self(store)->files, op, &parts[i], 1);
	}
}

static struct error *find_file(
	struct blob_store *store, struct op *op, struct blob_id id, bool *ret_found)
{
	struct slice nothing;
	struct error *err = blob_read(self(store)->files, op, id, 0, 0, &nothing);
	*ret_found = !err || err->kind == ERR_CORRUPT;
	return *ret_found || err->kind == ERR_NOT_FOUND ? NULL : err;
}

static struct error *by_size_remove(struct blob_store *store, struct op *op, struct blob_id id)
{
	bool is_file;
	TRY(find_file(store, op, id, &is_file));
	return blob_remove(is_file ? self(store)->files : self(store)->rows, op, id);
}

/* The blob stays in its store whatever its new size is, because a move would not be atomic. */
static struct error *by_size_replace(
	struct blob_store *store, struct op *op, struct blob_id id, struct slice bytes)
{
	struct slice nothing;
	struct error *err = blob_read(self(store)->rows, op, id, 0, 0, &nothing);
	if (err && err->kind != ERR_NOT_FOUND)
		return err;
	return blob_replace(err ? self(store)->files : self(store)->rows, op, id, bytes);
}

static struct error *by_size_remove_many(
	struct blob_store *store, struct op *op, const struct blob_id *ids, size_t count)
{
	struct blob_id *in_rows = ARENA_ARRAY(&op->arena, struct blob_id, count + 1);
	size_t row_count = 0;
	for (size_t i = 0; i < count; i++) {
		bool is_file;
		TRY(find_file(store, op, ids[i], &is_file));
		if (is_file)
			TRY(blob_remove(self(store)->files, op, ids[i]));
		else
			in_rows[row_count++] = ids[i];
	}
	return row_count ? blob_remove_many(self(store)->rows, op, in_rows, row_count) : NULL;
}

/* Lists the engine's blobs, then the files. If the file that ended the previous page has been
 * removed, the listing returns to the engine's blobs, so some are repeated. */
static struct error *by_size_list(struct blob_store *store, struct op *op, struct slice after,
	size_t limit, struct blob_id **ret_ids, size_t *ret_count)
{
	struct blob_id last = {0};
	bool is_file = false;
	if (after.len && uuid_from_slice(after, &last.uuid))
		TRY(find_file(store, op, last, &is_file));
	if (!is_file) {
		TRY(blob_list(self(store)->rows, op, after, limit, ret_ids, ret_count));
		if (*ret_count)
			return NULL;
		after = SLICE_NONE;
	}
	return blob_list(self(store)->files, op, after, limit, ret_ids, ret_count);
}

static struct error *by_size_clean_up(
	struct blob_store *store, struct op *op, uint64_t before_us, size_t *ret_removed)
{
	return blob_clean_up(self(store)->files, op, before_us, ret_removed);
}

static void by_size_close(struct blob_store *store)
{
	blob_store_close(self(store)->rows);
	blob_store_close(self(store)->files);
	free(store);
}

static const struct blob_ops by_size_ops = {
	.name = "by size",
	.put = by_size_put,
	.read = blob_read_via_many,
	.read_many = by_size_read_many,
	.remove = by_size_remove,
	.remove_many = by_size_remove_many,
	.list = by_size_list,
	.clean_up = by_size_clean_up,
	.replace = by_size_replace,
	.close = by_size_close,
};

struct blob_store *blob_by_size_new(
	struct blob_store *rows, struct blob_store *files, uint64_t large)
{
	struct blob_by_size *blobs = HEAP_NEW(struct blob_by_size);
	*blobs = (struct blob_by_size){
		.store.ops = &by_size_ops, .rows = rows, .files = files, .large = large};
	return &blobs->store;
}

struct blob_store *blob_by_size_files(struct blob_store *store)
{
	return store->ops == &by_size_ops ? self(store)->files : NULL;
}
