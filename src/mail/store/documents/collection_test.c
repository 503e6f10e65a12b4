/* A collection that is stored as rows of the head, on the model engine. */

#include "testing/test.h"

#include "base/hash_map.h"
#include "mail/store/documents/collection.h"
#include "mail/store/documents/document_annotations.h"
#include "testing/two_sites.h"

#define EDITS 1000
#define ITEMS_MAX 40

struct step {
	struct uuid id;
	size_t keeps;
};

static struct error *add_and_expire(struct op *op, struct collection *all, void *context)
{
	const struct step *step = context;
	while (all->count > step->keeps)
		collection_remove(all, all->items[0].id);
	if (all->count)
		all->items[all->count - 1].value = SLICE("sent");
	collection_put(&op->arena, all, (struct collection_item){step->id, SLICE("pending")});
	return NULL;
}

static void note_keys(struct mail_world *w, struct hash_map *keys)
{
	AUTO_OP(op, "keys");
	struct engine_rows rows;
	struct slice *partitions,
		rows_prefix = key_annotation(&op.arena, collection_namespace, SLICE("records"));
	size_t count;
	assert_null(engine_partitions(
		w->engine, &op, &account_table, SLICE_NONE, 9, &partitions, &count));
	assert_int_equal(count, 1);
	assert_null(engine_scan(w->engine, &op, &account_table, *partitions, SLICE_NONE, SLICE_NONE,
		SIZE_MAX, false, READ_NORMAL, &rows));
	for (size_t i = 0; i < rows.count; i++)
		if (slice_starts_with(rows.rows[i].key, rows_prefix) &&
			!hash_map_find(keys, rows.rows[i].key))
			hash_map_put(keys, arena_dup(&w->op.arena, rows.rows[i].key), w);
}

/* On Cassandra, each key that is not in use is a tombstone for every read of the head. */
static void the_keys_of_removed_rows_are_reused(void **state)
{
	struct two_sites sites;
	struct mail_world *w = sites.nodes;
	struct hash_map keys = {0};
	struct step step;
	struct blob_id recent = {0};
	commit_settings.tail_entries = 8;
	two_sites_open(&sites);
	mail_world_make_account(w, SLICE("a@example.org"));
	struct collection_name name = {w->store, w->account, SLICE("records"), true};
	struct collection all;
	for (size_t i = 0; i < EDITS; i++) {
		AUTO_OP(op, "edit");
		step = (struct step){uuid_v7(), i % 100 == 99 ? 0 : ITEMS_MAX - 1};
		assert_null(collection_edit(&op, name, add_and_expire, &step));
		assert_null(collection_read(&op, name, DOCUMENT_CERTAIN, &all));
		assert_int_equal(all.count, MIN_OF((i + 1) % 100 + (i >= 99), (size_t)ITEMS_MAX));
		if (i == EDITS - 3)
			recent = all.version;
		note_keys(w, &keys);
	}
	assert_in_range(keys.count, JOURNAL_ENTRIES_MAX, JOURNAL_ENTRIES_MAX + ITEMS_MAX + 1);
	hash_map_done(&keys);

	struct journal_changes changes;
	name.store = sites.nodes[1].store;
	assert_null(collection_read(&w->op, name, DOCUMENT_CERTAIN, &all));
	assert_true(all.count == 1 && uuid_equal(all.items->id, step.id));
	assert_true(journal_changes_since(&w->op.arena, &all.journal, all.version,
		(struct journal_position){recent}, 1000, &changes));
	assert_int_equal(changes.count, ITEMS_MAX + 1);
	two_sites_close(&sites);
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(the_keys_of_removed_rows_are_reused)};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
