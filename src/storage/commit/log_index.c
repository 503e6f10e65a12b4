/* Indexes the trimmed log by key, in memory.
 *
 * A delivery looks for its idempotency key and its thread keys in the log that is not applied.
 * During a network partition that log keeps growing, so each of its rows is read only once, and its
 * keys are remembered. */

#include "storage/commit/commit_private.h"

#include <assert.h>
#include <stdlib.h>

#include "base/sort.h"
#include "base/world.h"

#define PAGE_ROWS BATCH_LIMIT(1000)

static void drop_index(struct log_index *index)
{
	if (index->list_keys)
		hash_map_done(&index->rows);
	*index = (struct log_index){0};
}

void log_indexes_drop(struct commit_account *account)
{
	for (size_t i = 0; i < LOG_INDEXES && !account->is_indexing; i++)
		drop_index(&account->indexes[i]);
}

static struct log_index *index_for(
	struct commit_account *account, const struct trimmed_log *log, log_key_lister list_keys)
{
	struct log_index *index = account->indexes;
	while (index->list_keys && index->list_keys != list_keys)
		index++;
	assert(index < account->indexes + LOG_INDEXES);
	if (index->list_keys && ID_EQUAL(index->generation, log->place.generation) &&
		index->from <= log->after && log->after <= index->to &&
		index->to <= log->state.modseq)
		return index;
	drop_index(index);
	*index = (struct log_index){list_keys, log->place.generation, log->after, log->after};
	hash_map_init(&index->rows);
	return index;
}

static struct error *read_page(struct op *op, struct commit *commit, const struct trimmed_log *log,
	uint64_t after, size_t most, struct log_walk *ret_page)
{
	TRY(log_read_page(op, commit, &log->place, &log->state, after, most, ret_page));
	if (!ret_page->is_complete)
		return op_fail(op, ERR_CORRUPT, "the log has a gap after the last applied entry");
	return NULL;
}

static struct error *extend(struct op *op, struct commit *commit, const struct trimmed_log *log,
	struct log_index *index)
{
	struct log_walk page;
	TRY(read_page(op, commit, log, index->to, PAGE_ROWS, &page));
	for (const struct log_row *row = page.rows; row < page.rows + page.count; row++) {
		struct buf keys = buf_in(&op->arena);
		TRY(index->list_keys(op, row, &keys));
		for (struct reader reader = reader_of(buf_as_slice(&keys)); reader.rest.len;)
			hash_map_put(&index->rows, reader_slice(&reader),
				(void *)(uintptr_t)row->modseq);
		index->to = row->modseq;
	}
	return NULL;
}

static struct error *look_up(struct op *op, struct commit *commit, const struct trimmed_log *log,
	struct log_index *index, const struct slice *keys, size_t count, uint64_t *ret_modseqs)
{
	struct arena_mark mark = arena_mark(&op->arena);
	while (index->to < log->state.trimmed)
		TRY(op_release(op, mark, extend(op, commit, log, index)));
	for (size_t i = 0; i < count; i++)
		ret_modseqs[i] = (uintptr_t)hash_map_find(&index->rows, keys[i]);
	return NULL;
}

static void set_indexing(struct commit_account *account, bool is_indexing)
{
	AUTO_LOCK(&account->lock);
	while (is_indexing && account->is_indexing)
		condition_wait(&account->polled, &account->lock);
	account->is_indexing = is_indexing;
	condition_broadcast(&account->polled);
}

struct error *log_index_find(struct op *op, struct commit *commit, struct commit_account *account,
	const struct trimmed_log *log, log_key_lister list_keys, const struct slice *keys,
	size_t key_count, struct log_walk *ret_walk)
{
	uint64_t *modseqs = ARENA_ARRAY(&op->arena, uint64_t, key_count + 1);
	set_indexing(account, true);
	struct log_index *index = index_for(account, log, list_keys);
	struct error *err = look_up(op, commit, log, index, keys, key_count, modseqs);
	set_indexing(account, false);
	TRY(err);
	qsort(modseqs, key_count, sizeof(*modseqs), sort_by_u64);
	*ret_walk =
		(struct log_walk){.rows = ARENA_ARRAY(&op->arena, struct log_row, key_count + 1)};
	for (size_t i = 0; i < key_count; i++) {
		struct log_walk page;
		bool is_in_tail = modseqs[i] > log->state.trimmed;
		if (modseqs[i] <= log->after || is_in_tail || (i && modseqs[i] == modseqs[i - 1]))
			continue;
		TRY(read_page(op, commit, log, modseqs[i] - 1, 1, &page));
		ret_walk->rows[ret_walk->count++] = page.rows[0];
	}
	return NULL;
}
