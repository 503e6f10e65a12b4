#include "mail/store/messages/dead_threads.h"

#include <stdlib.h>
#include <xxhash.h>

#include "base/random.h"
#include "base/world.h"
#include "mail/store/messages/by_date.h"
#include "storage/engine/rows.h"

#define LISTED_AT_ONCE BATCH_LIMIT(1000)
#define LIVE_BITS (UINT64_C(1) << 23)
/* The limit on deletes from one partition in one call, so that a scan stays far below Cassandra's
 * tombstone limit. */
#define DELETES_MAX 10000

struct removal {
	struct mail_store *store;
	struct account_id account;
	uint64_t up_to, rows;
	/* A bitmap, with a bit set for the hash of each thread that has a message. A collision
	 * keeps a dead thread until a later call, which uses another seed. */
	uint8_t *live;
	uint64_t seed;
	bool is_complete;
	struct slice partition;
	size_t deleted;
};

static uint64_t bit_of(const struct removal *r, struct uuid thread)
{
	return XXH64(&thread, sizeof(thread), r->seed) % LIVE_BITS;
}

static struct error *mark_live(struct op *op, struct removal *r)
{
	struct date_query query = {.limit = LISTED_AT_ONCE, .is_ascending = true};
	struct date_page page;
	struct date_key after;
	r->live = heap_alloc(LIVE_BITS / 8);
	r->is_complete = true;
	do {
		const struct arena_mark mark = arena_mark(&op->arena);
		TRY(messages_by_date(op, r->store, r->account, &query, &page));
		for (size_t i = 0; i < page.count; i++) {
			const uint64_t bit = bit_of(r, page.items[i].thread_id);
			r->live[bit / 8] |= (uint8_t)(1U << bit % 8);
			after = page.items[i].key;
		}
		query.after = &after;
		r->is_complete &= page.is_complete;
		r->rows += page.count;
		arena_release(&op->arena, mark);
	} while (page.count == query.limit);
	return NULL;
}

static struct error *remove_from_page(struct op *op, void *context, struct engine_rows page)
{
	struct removal *r = context;
	struct mutations deletes = {.arena = &op->arena};
	r->rows += page.count;
	for (size_t i = 0; i < page.count && r->deleted < DELETES_MAX; i++) {
		const struct engine_row *row = &page.rows[i];
		struct thread_pointer pointer = {0};
		if (row->version > r->up_to)
			continue;
		if (!r->live)
			TRY(mark_live(op, r));
		if (!row->is_damaged)
			TRY(row_decode(op, &thread_pointer_row, row->value, &pointer));
		const uint64_t bit = bit_of(r, pointer.thread_id);
		if (!r->is_complete || r->live[bit / 8] >> bit % 8 & 1)
			continue;
		/* The tombstone's version is just above the row's, so that any later message can
		 * create the key again. */
		mutations_delete(
			&deletes, &thread_key_table, r->partition, row->key, row->version + 1);
		r->deleted++;
	}
	return engine_write(mail_store_engine(r->store), op, deletes.items, deletes.count, DURABLE);
}

struct error *dead_threads_remove(struct op *op, struct mail_store *store,
	struct account_id account, uint64_t up_to, uint64_t *inout_rows)
{
	struct removal r = {
		.store = store, .account = account, .up_to = up_to, .seed = random_u64()};
	struct error *err = NULL;
	for (uint64_t shard = 0; up_to && !err && shard < THREAD_SHARDS; shard++) {
		r.partition = key_thread_shard(&op->arena, account, shard);
		r.deleted = 0;
		err = rows_each_page(mail_store_engine(store), op, &thread_key_table, r.partition,
			remove_from_page, &r);
	}
	free(r.live);
	*inout_rows += r.rows;
	return err;
}
