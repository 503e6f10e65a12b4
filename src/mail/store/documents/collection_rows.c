/* The rows of a collection are annotations on the row shelf:
 *
 *   NAME               the version, and the number of the first journal entry
 *   NAME 0 'i' ID      whether the item is hidden, and its value
 *   NAME 0 'j' NUMBER  a journal of one entry */

#include "mail/store/documents/collection_rows.h"

#include <stdlib.h>

#include "mail/store/documents/shelf.h"
#include "mail/store/internal.h"

enum { ITEM = 'i', ENTRY = 'j' };

static struct buf name_of_kind(struct arena *arena, struct slice document, uint8_t kind)
{
	struct buf name = buf_in(arena);
	buf_append(&name, document);
	buf_u8(&name, 0);
	buf_u8(&name, kind);
	return name;
}

static struct slice item_name(struct arena *arena, struct slice document, struct uuid id)
{
	struct buf name = name_of_kind(arena, document, ITEM);
	buf_append(&name, uuid_as_slice(&id));
	return buf_as_slice(&name);
}

static struct slice entry_name(struct arena *arena, struct slice document, uint64_t number)
{
	struct buf name = name_of_kind(arena, document, ENTRY);
	buf_u64(&name, number);
	return buf_as_slice(&name);
}

static int by_id(const void *left, const void *right)
{
	const struct collection_item *a = left, *b = right;
	return uuid_compare(a->id, b->id);
}

/* ---- Reading ---- */

struct reading {
	struct slice document;
	bool needs_home;
	struct collection *collection;
};

static struct error *damaged(struct op *op)
{
	return op_fail(op, ERR_CORRUPT, "a stored collection is damaged");
}

static struct error *read_items(struct op *op, const struct head *head, const struct reading *r)
{
	struct collection *all = r->collection;
	const struct buf name = name_of_kind(&op->arena, r->document, ITEM);
	struct slice prefix =
		slice_from(key_annotation(&op->arena, row_shelf, buf_as_slice(&name)), 1);
	struct hash_cursor cursor = {0};
	void *value;
	all->items = ARENA_ARRAY(&op->arena, struct collection_item, head->annotations.count);
	while (hash_map_next(&head->annotations, &cursor, NULL, &value)) {
		const struct head_annotation *row = value;
		if (!slice_starts_with(row->key, prefix))
			continue;
		struct collection_item *item = &all->items[all->count++];
		if (!row->row.value.len ||
			!uuid_from_slice(slice_from(row->key, prefix.len), &item->id))
			return damaged(op);
		item->is_hidden = row->row.value.ptr[0];
		item->value = arena_dup(&op->arena, slice_from(row->row.value, 1));
	}
	qsort(all->items, all->count, sizeof(*all->items), by_id);
	return NULL;
}

static struct error *read_journal(struct op *op, const struct head *head, const struct reading *r)
{
	struct journal *journal = &r->collection->journal;
	journal->entries = ARENA_ARRAY(&op->arena, struct journal_entry, head->annotations.count);
	for (;;) {
		struct reader reader = reader_of(shelf_find(op, head, row_shelf,
			entry_name(&op->arena, r->document,
				r->collection->first_entry + journal->count)));
		if (!reader.rest.len)
			return NULL;
		const struct journal one = journal_decode(&op->arena, &reader);
		if (one.count != 1 || !reader_is_complete(&reader))
			return damaged(op);
		journal->entries[journal->count++] = one.entries[0];
	}
}

static struct error *read_rows(struct op *op, const struct head *head, void *context)
{
	const struct reading *r = context;
	struct slice root = shelf_find(op, head, row_shelf, r->document);
	struct reader reader = reader_of(slice_from(root, sizeof(struct uuid)));
	if (r->needs_home && head->is_copy)
		return op_fail(op, ERR_UNAVAILABLE, "the account's home does not answer");
	*r->collection = (struct collection){
		.version = shelf_version(
			root.len ? root : shelf_find(op, head, document_shelf, r->document)),
		.is_rows = root.len != 0,
		.first_entry = reader_u64(&reader)};
	if (!root.len)
		return NULL;
	TRY(read_items(op, head, r));
	return read_journal(op, head, r);
}

struct error *collection_rows_read(struct op *op, struct collection_name name,
	enum document_view view, struct collection *ret_collection)
{
	struct reading reading = {name.document, view == DOCUMENT_CERTAIN, ret_collection};
	if (view == DOCUMENT_KNOWN)
		return commit_read_known(op, name.store->commit, name.account, read_rows, &reading);
	op_look_again(op);
	return commit_read(op, name.store->commit, name.account, read_rows, &reading);
}

/* ---- Writing ---- */

struct writing {
	struct document_guard *guard;
	const struct collection *before, *after;
	struct uuid version;
};

static void plan_items(struct op *op, struct commit_plan *plan, const struct writing *w)
{
	struct arena *arena = &op->arena;
	size_t count = w->before->is_rows ? w->before->count : 0;
	bool *stays = ARENA_ARRAY(arena, bool, count + 1);
	for (size_t i = 0; i < w->after->count; i++) {
		const struct collection_item *item = &w->after->items[i];
		const struct collection_item *old =
			count ? bsearch(item, w->before->items, count, sizeof(*item), by_id) : NULL;
		if (old)
			stays[old - w->before->items] = true;
		if (old && old->is_hidden == item->is_hidden &&
			slice_equal(old->value, item->value))
			continue;
		struct buf value = buf_in(arena);
		buf_u8(&value, item->is_hidden);
		buf_append(&value, item->value);
		plan_annotate(plan, row_shelf, item_name(arena, w->guard->name, item->id),
			buf_as_slice(&value));
	}
	for (size_t i = 0; i < count; i++)
		if (!stays[i])
			plan_remove_annotation(plan, row_shelf,
				item_name(arena, w->guard->name, w->before->items[i].id));
}

/* The journal has lost entries at its start, and gained those that name the replaced version.
 * Returns the number of its first entry. */
static uint64_t plan_journal(struct op *op, struct commit_plan *plan, const struct writing *w)
{
	struct arena *arena = &op->arena;
	const struct journal *journal = &w->after->journal;
	size_t stored = w->before->is_rows ? w->before->journal.count : 0, kept = 0;
	while (stored && kept < journal->count &&
		!ID_EQUAL(journal->entries[kept].before, w->before->version))
		kept++;
	uint64_t first = w->before->first_entry + stored - kept;
	for (uint64_t number = w->before->first_entry; number < first; number++)
		plan_remove_annotation(plan, row_shelf, entry_name(arena, w->guard->name, number));
	for (size_t i = kept; i < journal->count; i++) {
		struct buf value = buf_in(arena);
		journal_encode(&value, &(struct journal){&journal->entries[i], 1});
		plan_annotate(plan, row_shelf, entry_name(arena, w->guard->name, first + i),
			buf_as_slice(&value));
	}
	return first;
}

static struct error *plan_rows(struct op *op, struct commit_plan *plan, void *context)
{
	const struct writing *w = context;
	const struct buf entry = log_entry_begin(&op->arena);
	struct buf root = buf_in(&op->arena);
	TRY(plan_check_document(op, plan, w->guard));
	if (!w->before->is_rows && !ID_IS_NIL(w->before->version))
		plan_remove_annotation(plan, document_shelf, w->guard->name);
	plan_items(op, plan, w);
	buf_append(&root, uuid_as_slice(&w->version));
	buf_u64(&root, plan_journal(op, plan, w));
	plan_annotate(plan, row_shelf, w->guard->name, buf_as_slice(&root));
	plan_log(plan, buf_as_slice(&entry));
	return NULL;
}

struct error *collection_rows_write(struct op *op, struct collection_name name,
	struct document_guard *guard, const struct collection *before,
	const struct collection *after)
{
	struct writing writing = {guard, before, after, uuid_v7()};
	struct commit_change change = {.plan = plan_rows, .context = &writing};
	TRY(commit_run(op, name.store->commit, name.account, &change));
	if (!before->is_rows && !ID_IS_NIL(before->version))
		report_step(op, "release",
			document_release(op, name.store, name.account, before->version));
	return NULL;
}
