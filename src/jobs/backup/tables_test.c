/* A backup has each row of a table once, also beyond the first page of partitions or rows. */

#include "jobs/backup/tables.h"

#include "storage/copies/store_record.h"
#include "storage/schema/mail_search.h"
#include "testing/engine_memory.h"
#include "testing/mail_world.h"
#include "testing/scratch.h"

#define COUNT 258 /* A page has 256 partitions, or 256 rows of one partition. */

static int set_up(void **state)
{
	*state = HEAP_NEW(struct mail_world);
	mail_world_open(*state, memory_engine_new(true), NULL, 0);
	return 0;
}

static int tear_down(void **state)
{
	mail_world_close(*state);
	free(*state);
	return 0;
}

static struct backup_entry when_copied(struct mail_world *w, struct backup_store *store)
{
	struct part_output output = {
		.source = {w->store, w->blobs}, .writer = {.store = store, .run_number = 1}};
	struct backup_entry entry = {0};
	struct indexer indexer;
	indexer_init(&indexer, &output);
	assert_null(tables_copy_before_accounts(&w->op, &indexer));
	assert_null(indexer_finish(&w->op, &indexer, &entry));
	assert_null(pack_writer_flush(&w->op, &output.writer));
	entry.packs = arena_dup(&w->op.arena, entry.packs);
	indexer_done(&indexer);
	pack_writer_done(&output.writer);
	return entry;
}

/* Makes a backup, and returns the rows that it has of this table. */
static struct mutations saved_rows(struct mail_world *w, const struct table *table)
{
	struct op *op = &w->op;
	struct backup_store *store = backup_store_new_directory(scratch_path(&op->arena));
	struct mutations saved = {.arena = &op->arena};
	struct chunk_list chunks;
	assert_null(backup_store_prepare(op, store));
	const struct backup_entry entry = when_copied(w, store);

	assert_null(chunks_of_entry(op, store, &entry, &chunks));
	for (size_t i = 0; i < chunks.count; i++) {
		struct slice bytes;
		assert_null(pack_read_chunk(op, store, &chunks.items[i], &bytes));
		struct backup_records records = backup_records_of(op, bytes);
		for (struct backup_record one; backup_record_next(&records, &one);)
			if (slice_equal(one.row.table, slice_from_cstr(table->name)))
				mutations_put(&saved, table, one.row.partition, one.row.key,
					one.row.value, one.row.version);
		assert_null(records.err);
	}
	backup_store_close(store);
	return saved;
}

static void check_recalled_marks(struct mail_world *w, size_t accounts, size_t messages)
{
	struct arena *arena = &w->op.arena;
	const struct slice value = row_encode_in(arena, &recalled_row, &(struct recalled){0});
	struct mutations rows = {.arena = arena};
	for (size_t i = 0; i < accounts; i++) {
		const struct slice partition = key_id(arena, uuid_v7());
		for (size_t k = 0; k < messages; k++)
			mutations_put(&rows, &recalled_table, partition,
				key_id_row(arena, 0, uuid_v7()), value, 1);
	}
	assert_null(engine_write(w->engine, &w->op, rows.items, rows.count, DURABLE));

	const struct mutations saved = saved_rows(w, &recalled_table);
	assert_int_equal(saved.count, rows.count);
	for (size_t i = 0; i < rows.count; i++) {
		assert_true(slice_equal(saved.items[i].partition, rows.items[i].partition));
		assert_true(slice_equal(saved.items[i].key, rows.items[i].key));
	}
}

static void every_page_of_partitions_is_saved(void **state)
{
	check_recalled_marks(*state, COUNT, 1);
}

static void every_page_of_a_partition_is_saved(void **state)
{
	check_recalled_marks(*state, 2, COUNT);
}

static struct slice bucket_name(struct mail_world *w, size_t number)
{
	return slice_printf(&w->op.arena, NEED_BUCKET "%03zu/", number);
}

static void every_page_of_released_stores_is_saved(void **state)
{
	struct mail_world *w = *state;
	for (size_t i = 0; i < COUNT; i++)
		assert_null(store_place_release(&w->op, w->engine, bucket_name(w, i)));

	const struct mutations saved = saved_rows(w, &restore_mark_table);
	assert_int_equal(saved.count, COUNT);
	for (size_t i = 0; i < COUNT; i++)
		assert_true(slice_ends_with(saved.items[i].key, bucket_name(w, i)));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(every_page_of_partitions_is_saved),
		TEST(every_page_of_a_partition_is_saved),
		TEST(every_page_of_released_stores_is_saved),
	};
	const int failed = cmocka_run_group_tests(tests, NULL, NULL);
	return failed + scratch_remove();
}
