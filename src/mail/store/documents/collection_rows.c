/* The rows of a collection are annotations under collection_namespace:
 *
 *   NAME         the version
 *   NAME 0 SLOT  'i', an item's id, whether it is hidden, and its value; or
 *                'j', an entry's number, and a journal of that one entry
 *
 * A new row takes the lowest free slot. So a read of the head never crosses more tombstones than
 * the collection once had rows. */

#include "mail/store/documents/collection_rows.h"

#include <stdlib.h>

#include "mail/store/documents/document_annotations.h"
#include "mail/store/internal.h"

enum { ITEM = 'i', ENTRY = 'j' };

struct collection_row {
	struct slice value;
	uint32_t slot;
};

static struct buf slot_prefix(struct arena *arena, struct slice document)
{
	struct buf name = buf_in(arena);
	buf_append(&name, document);
	buf_u8(&name, 0);
	return name;
}

static struct slice slot_name(struct arena *arena, struct slice document, uint32_t slot)
{
	struct buf name = slot_prefix(arena, document);
	buf_u32(&name, slot);
	return buf_as_slice(&name);
}

/* Sorting by value puts the items first, by id, and then the journal entries, by number. */
static int by_value(const void *left, const void *right)
{
	const struct collection_row *a = left, *b = right;
	return slice_compare(a->value, b->value);
}

/* ---- Reading ---- */

struct reading {
	struct slice document;
	bool needs_home;
	struct collection *collection;
};

static void find_rows(struct op *op, const struct head *head, const struct reading *r)
{
	struct collection *all = r->collection;
	const struct buf name = slot_prefix(&op->arena, r->document);
	struct slice prefix = slice_from(
		key_annotation(&op->arena, collection_namespace, buf_as_slice(&name)), 1);
	struct hash_cursor cursor = {0};
	void *value;
	all->rows = ARENA_ARRAY(&op->arena, struct collection_row, head->annotations.count);
	while (hash_map_next(&head->annotations, &cursor, NULL, &value)) {
		const struct head_annotation *row = value;
		struct reader slot = reader_of(slice_from(row->key, prefix.len));
		if (slice_starts_with(row->key, prefix))
			all->rows[all->row_count++] = (struct collection_row){
				arena_dup(&op->arena, row->row.value), reader_u32(&slot)};
	}
	qsort(all->rows, all->row_count, sizeof(*all->rows), by_value);
}

static bool decode_row(struct arena *arena, struct slice value, struct collection *all)
{
	struct reader reader = reader_of(value);
	struct journal *journal = &all->journal;
	uint8_t kind = reader_u8(&reader);
	if (kind == ITEM) {
		struct collection_item *item = &all->items[all->count++];
		item->id = document_read_uuid(&reader);
		item->is_hidden = reader_u8(&reader);
		item->value = reader.rest;
		return !reader.failed;
	}
	uint64_t number = reader_u64(&reader);
	const struct journal one = journal_decode(arena, &reader);
	if (!journal->count)
		all->first_entry = number;
	if (kind != ENTRY || one.count != 1 || !reader_is_complete(&reader) ||
		number != all->first_entry + journal->count)
		return false;
	journal->entries[journal->count++] = one.entries[0];
	return true;
}

static struct error *read_rows(struct op *op, const struct head *head, void *context)
{
	const struct reading *r = context;
	struct collection *all = r->collection;
	struct slice root = document_annotation_find(op, head, collection_namespace, r->document);
	if (r->needs_home && head->is_copy)
		return op_fail(op, ERR_UNAVAILABLE, "the account's home does not answer");
	*all = (struct collection){.version = document_annotation_version(
					   root.len ? root
						    : document_annotation_find(op, head,
							      document_namespace, r->document)),
		.is_rows = root.len != 0};
	if (!root.len)
		return NULL;
	find_rows(op, head, r);
	all->items = ARENA_ARRAY(&op->arena, struct collection_item, all->row_count + 1);
	all->journal.entries = ARENA_ARRAY(&op->arena, struct journal_entry, all->row_count + 1);
	for (size_t i = 0; i < all->row_count; i++)
		if (!decode_row(&op->arena, all->rows[i].value, all))
			return op_fail(op, ERR_CORRUPT, "a stored collection is damaged");
	return NULL;
}

struct error *collection_rows_read(struct op *op, struct collection_name name,
	enum document_view view, struct collection *ret_collection)
{
	struct reading reading = {name.document, view == DOCUMENT_CERTAIN, ret_collection};
	if (view == DOCUMENT_KNOWN)
		return commit_read_cached(
			op, name.store->commit, name.account, read_rows, &reading);
	op_require_fresh_reads(op);
	return commit_read(op, name.store->commit, name.account, read_rows, &reading);
}

/* ---- Writing ---- */

struct writing {
	struct document_guard *guard;
	const struct collection *before, *after;
	struct uuid version;
};

/* Returns the sequence number of the journal's oldest entry after this write. The number
 * advances by one for each stored entry that the write drops. */
static uint64_t first_entry_after(const struct writing *w)
{
	const struct journal *journal = &w->after->journal;
	size_t stored = w->before->is_rows ? w->before->journal.count : 0, kept = 0;
	while (stored && kept < journal->count &&
		!ID_EQUAL(journal->entries[kept].before, w->before->version))
		kept++;
	return w->before->first_entry + stored - kept;
}

static struct collection_row *encode_rows(struct arena *arena, const struct writing *w)
{
	const struct collection *all = w->after;
	struct collection_row *rows =
		ARENA_ARRAY(arena, struct collection_row, all->count + all->journal.count);
	uint64_t first = first_entry_after(w);
	for (size_t i = 0; i < all->count; i++) {
		struct buf value = buf_in(arena);
		buf_u8(&value, ITEM);
		buf_append(&value, uuid_as_slice(&all->items[i].id));
		buf_u8(&value, all->items[i].is_hidden);
		buf_append(&value, all->items[i].value);
		rows[i].value = buf_as_slice(&value);
	}
	for (size_t i = 0; i < all->journal.count; i++) {
		struct buf value = buf_in(arena);
		buf_u8(&value, ENTRY);
		buf_u64(&value, first + i);
		journal_encode(&value, &(struct journal){&all->journal.entries[i], 1});
		rows[all->count + i].value = buf_as_slice(&value);
	}
	return rows;
}

/* Rows that have not changed keep their slots. No slot is both written and removed. */
static void plan_slots(struct op *op, struct commit_plan *plan, const struct writing *w)
{
	struct arena *arena = &op->arena;
	const struct collection_row *old = w->before->rows, *rows = encode_rows(arena, w);
	size_t old_count = w->before->row_count, count = w->after->count + w->after->journal.count;
	bool *stays = ARENA_ARRAY(arena, bool, old_count + 1);
	bool *is_new = ARENA_ARRAY(arena, bool, count), *is_taken = ARENA_ARRAY(arena, bool, count);
	for (size_t i = 0; i < count; i++) {
		const struct collection_row *same =
			old_count ? bsearch(&rows[i], old, old_count, sizeof(*old), by_value)
				  : NULL;
		is_new[i] = !same;
		if (same)
			stays[same - old] = true;
		if (same && same->slot < count)
			is_taken[same->slot] = true;
	}
	uint32_t next = 0;
	for (size_t i = 0; i < count; i++) {
		if (!is_new[i])
			continue;
		while (is_taken[next])
			next++;
		plan_annotate(plan, collection_namespace, slot_name(arena, w->guard->name, next++),
			rows[i].value);
	}
	for (size_t i = 0; i < old_count; i++)
		if (!stays[i] && old[i].slot >= next)
			plan_remove_annotation(plan, collection_namespace,
				slot_name(arena, w->guard->name, old[i].slot));
}

static struct error *plan_rows(struct op *op, struct commit_plan *plan, void *context)
{
	const struct writing *w = context;
	const struct buf entry = log_entry_begin(&op->arena);
	TRY(plan_check_document(op, plan, w->guard));
	if (!w->before->is_rows && !ID_IS_NIL(w->before->version))
		plan_remove_annotation(plan, document_namespace, w->guard->name);
	plan_slots(op, plan, w);
	plan_annotate(plan, collection_namespace, w->guard->name, uuid_as_slice(&w->version));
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
