/* Widens the row deletions of a commit to the empty key ranges around them.
 *
 * Cassandra keeps a tombstone for ten days, and every read of a head scans the whole partition. A
 * tombstone per deleted row would make these reads slower with each deletion, until Cassandra
 * refuses them. A range tombstone from one live row to the next supersedes all older tombstones in
 * between, so their number stays bounded by the number of live rows. The CAS applies only if the
 * head is current, so the head says exactly which rows are live. */

#include "storage/commit/commit_private.h"

#include <stdlib.h>

/* A later value overrides an earlier one for the same row. */
enum presence { ROW_STORED, ROW_DELETED, ROW_WRITTEN };

struct known_row {
	struct slice id; /* the key without its first byte, the kind */
	enum presence presence;
};

static int compare_keys(const void *one, const void *other)
{
	const struct known_row *a = one, *b = other;
	int order = slice_compare(a->id, b->id);
	return order ? order : (int)a->presence - (int)b->presence;
}

static bool is_of_kind(const struct mutation *mutation, uint8_t kind)
{
	return mutation->key.len && (uint8_t)AT(mutation->key, 0) == kind;
}

static bool deletes_any(const struct cas *cas, uint8_t kind)
{
	for (size_t i = 0; i < cas->mutation_count; i++)
		if (cas->mutations[i].is_delete && is_of_kind(&cas->mutations[i], kind))
			return true;
	return false;
}

/* Lists the keys of the stored and the changed rows of one kind, sorted. */
static size_t list_keys(struct arena *arena, const struct hash_map *stored, const struct cas *cas,
	uint8_t kind, struct known_row **ret_keys)
{
	struct known_row *keys =
		ARENA_ARRAY(arena, struct known_row, stored->count + cas->mutation_count);
	struct hash_cursor cursor = {0};
	struct slice id;
	size_t count = 0;
	while (hash_map_next(stored, &cursor, &id, NULL))
		keys[count++] = (struct known_row){id, ROW_STORED};
	for (size_t i = 0; i < cas->mutation_count; i++) {
		const struct mutation *mutation = &cas->mutations[i];
		if (is_of_kind(mutation, kind))
			keys[count++] = (struct known_row){slice_from(mutation->key, 1),
				mutation->is_delete ? ROW_DELETED : ROW_WRITTEN};
	}
	qsort(keys, count, sizeof(*keys), compare_keys);
	*ret_keys = keys;
	return count;
}

/* Returns the key range between two live rows. NULL stands for the start or the end of the row
 * kind. */
static struct key_gap gap_between(struct arena *arena, uint8_t kind, const struct known_row *before,
	const struct known_row *after)
{
	struct buf from = buf_in(arena);
	buf_u8(&from, kind);
	if (before) {
		buf_append(&from, before->id);
		buf_u8(&from, 0); /* gives the lowest key above `before` */
	}
	struct key_gap gap = {.from = buf_as_slice(&from)};
	struct buf to = buf_in(arena);
	buf_u8(&to, after ? kind : (uint8_t)(kind + 1));
	if (after)
		buf_append(&to, after->id);
	gap.to = buf_as_slice(&to);
	return gap;
}

static size_t find_of_kind(struct arena *arena, const struct hash_map *stored,
	const struct cas *cas, uint8_t kind, struct key_gap *out)
{
	if (!deletes_any(cas, kind))
		return 0;
	struct known_row *keys;
	size_t count = list_keys(arena, stored, cas, kind, &keys), found = 0;
	const struct known_row *live = NULL;
	bool has_deleted = false;
	for (size_t i = 0; i < count; i++) {
		if (i + 1 < count && slice_equal(keys[i].id, keys[i + 1].id))
			continue;
		if (keys[i].presence == ROW_DELETED) {
			has_deleted = true;
			continue;
		}
		if (has_deleted)
			out[found++] = gap_between(arena, kind, live, &keys[i]);
		live = &keys[i];
		has_deleted = false;
	}
	if (has_deleted)
		out[found++] = gap_between(arena, kind, live, NULL);
	return found;
}

void gaps_find(struct arena *arena, const struct head *head, struct cas *cas)
{
	struct key_gap *gaps = ARENA_ARRAY(arena, struct key_gap, cas->mutation_count);
	size_t count = find_of_kind(arena, &head->mailboxes, cas, ACCOUNT_MAILBOX, gaps);
	count += find_of_kind(arena, &head->intents, cas, ACCOUNT_INTENT, gaps + count);
	count += find_of_kind(arena, &head->subscriptions, cas, ACCOUNT_SUBSCRIPTION, gaps + count);
	count += find_of_kind(arena, &head->annotations, cas, ACCOUNT_ANNOTATION, gaps + count);
	cas->gaps = gaps;
	cas->gap_count = count;
}
