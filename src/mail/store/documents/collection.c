/* Stores a collection, and repeats an edit if another writer has committed first. */

#include "mail/store/documents/collection.h"

#include "base/clock.h"
#include "base/random.h"
#include "mail/store/documents/collection_rows.h"

#define FORMAT 1
#define ATTEMPTS_MAX 30
#define PAUSE_STEP_NS (5 * NS_PER_MS)

static struct slice encode(struct arena *arena, const struct collection *collection)
{
	struct buf out = buf_in(arena);
	buf_u8(&out, FORMAT);
	buf_varint(&out, collection->count);
	for (size_t i = 0; i < collection->count; i++) {
		buf_append(&out, uuid_as_slice(&collection->items[i].id));
		buf_u8(&out, collection->items[i].is_hidden);
		buf_slice(&out, collection->items[i].value);
	}
	journal_encode(&out, &collection->journal);
	return buf_as_slice(&out);
}

struct error *collection_decode(
	struct op *op, struct slice bytes, struct collection *ret_collection)
{
	struct reader reader = reader_of(bytes);
	reader.failed |= reader_u8(&reader) != FORMAT;
	uint64_t count = reader_varint(&reader);
	reader.failed |= count > reader.rest.len / sizeof(struct uuid);
	struct collection collection = {.count = reader.failed ? 0 : count};
	collection.items = ARENA_ARRAY(&op->arena, struct collection_item, collection.count + 1);
	for (size_t i = 0; i < collection.count; i++) {
		collection.items[i].id = document_read_uuid(&reader);
		collection.items[i].is_hidden = reader_u8(&reader);
		collection.items[i].value = reader_slice(&reader);
	}
	collection.journal = journal_decode(&op->arena, &reader);
	if (!reader_is_complete(&reader))
		return op_fail(op, ERR_CORRUPT, "a stored collection is damaged");
	*ret_collection = collection;
	return NULL;
}

struct error *collection_read(struct op *op, struct collection_name name, enum document_view view,
	struct collection *ret_collection)
{
	struct slice stored;
	TRY(collection_rows_read(op, name, view, ret_collection));
	const struct blob_id version = ret_collection->version;
	if (ret_collection->is_rows || ID_IS_NIL(version))
		return NULL;
	TRY(document_read(op, name.store, version, &stored));
	TRY(collection_decode(op, stored, ret_collection));
	ret_collection->version = version;
	return NULL;
}

struct collection_item *collection_find(const struct collection *collection, struct uuid id)
{
	for (size_t i = 0; i < collection->count; i++)
		if (uuid_equal(collection->items[i].id, id))
			return &collection->items[i];
	return NULL;
}

static struct collection_item *copy_items(struct arena *arena, const struct collection *collection)
{
	struct collection_item *items =
		ARENA_ARRAY(arena, struct collection_item, collection->count + 1);
	for (size_t i = 0; i < collection->count; i++)
		items[i] = collection->items[i];
	return items;
}

void collection_put(struct arena *arena, struct collection *collection, struct collection_item item)
{
	struct collection_item *known = collection_find(collection, item.id);
	if (!known) {
		collection->items = copy_items(arena, collection);
		known = &collection->items[collection->count++];
	}
	*known = item;
}

void collection_remove(struct collection *collection, struct uuid id)
{
	size_t kept = 0;
	for (size_t i = 0; i < collection->count; i++)
		if (!uuid_equal(collection->items[i].id, id))
			collection->items[kept++] = collection->items[i];
	collection->count = kept;
}

static bool have_same_items(const struct collection *a, const struct collection *b)
{
	for (size_t i = 0; a->count == b->count && i < a->count; i++)
		if (!uuid_equal(a->items[i].id, b->items[i].id) ||
			a->items[i].is_hidden != b->items[i].is_hidden ||
			!slice_equal(a->items[i].value, b->items[i].value))
			return false;
	return a->count == b->count;
}

static struct journal_objects visible_objects(
	struct arena *arena, const struct collection *collection)
{
	struct journal_objects objects = {
		.items = ARENA_ARRAY(arena, struct journal_object, collection->count + 1)};
	for (size_t i = 0; i < collection->count; i++)
		if (!collection->items[i].is_hidden)
			objects.items[objects.count++] = (struct journal_object){
				collection->items[i].id, collection->items[i].value};
	return objects;
}

static struct error *try_edit(struct op *op, struct collection_name name, collection_editor edit,
	void *context, struct document_guard *guard)
{
	struct arena *arena = &op->arena;
	struct collection before;
	TRY(collection_read(op, name, DOCUMENT_CERTAIN, &before));
	struct collection after = before;
	after.items = copy_items(arena, &before);
	TRY(edit(op, &after, context));
	if (have_same_items(&before, &after))
		return NULL;
	journal_record(arena, &after.journal, before.version, visible_objects(arena, &before),
		visible_objects(arena, &after));
	guard->version = before.version;
	if (before.is_rows || name.wants_rows)
		return collection_rows_write(op, name, guard, &before, &after);
	return document_replace(op, name.store, name.account, guard, encode(arena, &after));
}

struct error *collection_edit(
	struct op *op, struct collection_name name, collection_editor edit, void *context)
{
	for (unsigned attempt = 1; attempt <= ATTEMPTS_MAX; attempt++) {
		struct document_guard guard = {.name = name.document};
		struct arena_mark mark = arena_mark(&op->arena);
		struct error *err = try_edit(op, name, edit, context, &guard);
		if (!err || !guard.is_stale || err->kind != ERR_EXISTS)
			return err;
		arena_release(&op->arena, mark);
		clock_sleep_ns(random_below(attempt * PAUSE_STEP_NS));
	}
	return op_fail(op, ERR_UNAVAILABLE, "other writers keep changing \"" SLICE_FMT "\"",
		SLICE_ARG(name.document));
}
