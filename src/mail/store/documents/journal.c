/* Records, stores and merges the changes to a document's objects. */

#include "mail/store/documents/journal.h"

#include <stdlib.h>

#define ENTRY_BYTES (2 * sizeof(struct uuid) + 1)

static int compare_objects(const void *a, const void *b)
{
	const struct journal_object *left = a, *right = b;
	return uuid_compare(left->id, right->id);
}

static void sort(struct journal_objects objects)
{
	if (objects.count)
		qsort(objects.items, objects.count, sizeof(*objects.items), compare_objects);
}

/* Drops the oldest entries beyond the limit. The entries of one version are dropped together, and
 * those of the newest version are always kept. */
static void trim(struct journal *journal, size_t newest)
{
	size_t first = journal->count > JOURNAL_ENTRIES_MAX
			       ? MIN_OF(journal->count - JOURNAL_ENTRIES_MAX, newest)
			       : 0;
	while (first && first < newest &&
		ID_EQUAL(journal->entries[first].before, journal->entries[first - 1].before))
		first++;
	journal->entries += first;
	journal->count -= first;
}

void journal_record(struct arena *arena, struct journal *journal, struct blob_id before,
	struct journal_objects old, struct journal_objects new)
{
	size_t newest = journal->count, count = newest;
	struct journal_entry *entries =
		ARENA_ARRAY(arena, struct journal_entry, count + old.count + new.count + 1);
	if (count)
		memcpy(entries, journal->entries, count * sizeof(*entries));
	sort(old);
	sort(new);
	for (size_t i = 0, k = 0; i < old.count || k < new.count;) {
		int order = i == old.count   ? 1
			    : k == new.count ? -1
					     : compare_objects(&old.items[i], &new.items[k]);
		if (order < 0)
			entries[count++] =
				(struct journal_entry){before, old.items[i].id, JOURNAL_DESTROYED};
		else if (order > 0)
			entries[count++] =
				(struct journal_entry){before, new.items[k].id, JOURNAL_CREATED};
		else if (!slice_equal(old.items[i].fingerprint, new.items[k].fingerprint))
			entries[count++] =
				(struct journal_entry){before, new.items[k].id, JOURNAL_UPDATED};
		i += order <= 0;
		k += order >= 0;
	}
	if (count == newest)
		entries[count++] = (struct journal_entry){.before = before};
	*journal = (struct journal){entries, count};
	trim(journal, newest);
}

void journal_encode(struct buf *out, const struct journal *journal)
{
	buf_varint(out, journal->count);
	for (size_t i = 0; i < journal->count; i++) {
		buf_append(out, ID_SLICE(journal->entries[i].before));
		buf_append(out, uuid_as_slice(&journal->entries[i].id));
		buf_u8(out, journal->entries[i].kind);
	}
}

struct journal journal_decode(struct arena *arena, struct reader *reader)
{
	uint64_t count = reader_varint(reader);
	reader->failed |= count > reader->rest.len / ENTRY_BYTES;
	if (reader->failed)
		return (struct journal){0};
	struct journal_entry *entries = ARENA_ARRAY(arena, struct journal_entry, count + 1);
	for (size_t i = 0; i < count; i++) {
		entries[i].before.uuid = document_read_uuid(reader);
		entries[i].id = document_read_uuid(reader);
		entries[i].kind = reader_u8(reader);
		reader->failed |= entries[i].kind > JOURNAL_DESTROYED;
	}
	return (struct journal){entries, count};
}

struct uuid document_read_uuid(struct reader *reader)
{
	struct uuid id;
	return uuid_from_slice(reader_bytes(reader, sizeof(id)), &id) ? id : (struct uuid){0};
}

static bool find_position(const struct journal *journal, struct blob_id current,
	struct journal_position position, size_t *ret_index)
{
	size_t index = 0;
	while (index < journal->count &&
		!ID_EQUAL(journal->entries[index].before, position.version))
		index++;
	*ret_index = index + position.offset;
	if (index == journal->count)
		return ID_EQUAL(position.version, current) && !position.offset;
	return *ret_index < journal->count &&
	       ID_EQUAL(journal->entries[*ret_index].before, position.version);
}

static struct journal_position position_of(const struct journal *journal, size_t index)
{
	struct journal_position position = {.version = journal->entries[index].before};
	while (index-- && ID_EQUAL(journal->entries[index].before, position.version))
		position.offset++;
	return position;
}

/* Adds a change to the list. Returns false if the list has no room for it. */
static bool merge(struct journal_changes *changes, const struct journal_entry *entry, uint64_t max)
{
	for (size_t i = 0; i < changes->count; i++) {
		struct journal_entry *known = &changes->items[i];
		if (!uuid_equal(known->id, entry->id))
			continue;
		if (known->kind != JOURNAL_CREATED)
			known->kind = entry->kind == JOURNAL_DESTROYED ? JOURNAL_DESTROYED
								       : JOURNAL_UPDATED;
		else if (entry->kind == JOURNAL_DESTROYED)
			*known = changes->items[--changes->count];
		return true;
	}
	if (changes->count == max)
		return false;
	changes->items[changes->count++] = *entry;
	return true;
}

bool journal_changes_since(struct arena *arena, const struct journal *journal,
	struct blob_id current, struct journal_position since, uint64_t max,
	struct journal_changes *ret_changes)
{
	struct journal_changes changes = {
		.items = ARENA_ARRAY(arena, struct journal_entry, journal->count + 1),
		.reached.version = current};
	size_t index;
	if (!find_position(journal, current, since, &index))
		return false;
	while (index < journal->count && (uuid_is_nil(journal->entries[index].id) ||
						 merge(&changes, &journal->entries[index], max)))
		index++;
	changes.has_more = index < journal->count;
	if (changes.has_more)
		changes.reached = position_of(journal, index);
	*ret_changes = changes;
	return true;
}
