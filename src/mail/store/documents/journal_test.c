/* A client that applies the journal's changes, in pages of any size, equals the document. */

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "mail/store/documents/journal.h"

#define OBJECTS 8

/* By object: 0 if it does not exist, otherwise its revision. */
struct document {
	uint32_t values[OBJECTS];
	struct blob_id version;
	struct journal journal;
};

static struct journal_objects objects_of(struct arena *arena, const uint32_t *values)
{
	struct journal_objects objects = {ARENA_ARRAY(arena, struct journal_object, OBJECTS), 0};
	for (uint8_t i = 0; i < OBJECTS; i++)
		if (values[i])
			objects.items[objects.count++] = (struct journal_object){{{i, 1}},
				arena_dup(arena, slice_of(&values[i], sizeof(values[i])))};
	return objects;
}

static void edit(struct arena *arena, struct document *document, unsigned *seed)
{
	const struct journal_objects before = objects_of(arena, document->values);
	struct buf stored = buf_in(arena);
	for (int left = rand_r(seed) % 4; left > 0; left--)
		document->values[rand_r(seed) % OBJECTS] =
			rand_r(seed) % 3 ? (uint32_t)rand_r(seed) : 0;
	journal_record(arena, &document->journal, document->version, before,
		objects_of(arena, document->values));
	document->version.uuid = uuid_v7();
	journal_encode(&stored, &document->journal);
	struct reader reader = reader_of(buf_as_slice(&stored));
	document->journal = journal_decode(arena, &reader);
	assert_true(reader_is_complete(&reader));
}

static void paged_changes_are_exact(void **state)
{
	AUTO_OP(op, "test");
	struct document document = {0};
	struct journal_position position = {0};
	struct journal_changes changes;
	bool exists[OBJECTS] = {0};
	uint32_t seen[OBJECTS] = {0};
	unsigned seed = 1, pages = 0;
	for (int round = 0; round < 1500; round++) {
		uint64_t max = 1 + (uint64_t)rand_r(&seed) % 4;
		if (rand_r(&seed) % 2) {
			edit(&op.arena, &document, &seed);
			continue;
		}
		assert_true(journal_changes_since(
			&op.arena, &document.journal, document.version, position, max, &changes));
		assert_true(changes.count <= max);
		for (size_t i = 0; i < changes.count; i++) {
			uint8_t object = changes.items[i].id.bytes[0];
			assert_int_equal(exists[object], changes.items[i].kind != JOURNAL_CREATED);
			exists[object] = changes.items[i].kind != JOURNAL_DESTROYED;
			seen[object] = exists[object] ? document.values[object] : 0;
		}
		position = changes.reached;
		pages += changes.has_more;
		if (!changes.has_more)
			assert_memory_equal(seen, document.values, sizeof(seen));
	}
	assert_true(pages > 50);
}

static void forgotten_and_discarded_versions_are_unknown(void **state)
{
	AUTO_OP(op, "test");
	struct document document = {0};
	struct journal_changes changes;
	unsigned seed = 2;
	for (int i = 0; i <= JOURNAL_ENTRIES_MAX; i++)
		edit(&op.arena, &document, &seed);
	struct document lost = document;
	edit(&op.arena, &lost, &seed);
	edit(&op.arena, &document, &seed);
	const struct journal_position unknown[] = {{.offset = 0}, {lost.version, 0},
		{document.version, 1}, {document.journal.entries[0].before, OBJECTS}};
	assert_true(document.journal.count <= JOURNAL_ENTRIES_MAX);
	for (size_t i = 0; i < ARRAY_SIZE(unknown); i++)
		assert_false(journal_changes_since(
			&op.arena, &document.journal, document.version, unknown[i], 10, &changes));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(paged_changes_are_exact),
		cmocka_unit_test(forgotten_and_discarded_versions_are_unknown),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
