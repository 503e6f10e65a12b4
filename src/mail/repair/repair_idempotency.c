#include "mail/store/internal.h"

#include "base/clock.h"
#include "base/world.h"
#include "mail/repair/internal.h"

/* Repairs idempotency rows. The log shows the last delivery with a key, but not whether the key was
 * released, and a key that is wrongly present would drop a new message. So this removes rows that
 * are certainly wrong, and never creates one. A missing row has the same effect as a released
 * one. */

#define PAGE 100

struct page {
	bool writes;
	struct engine_read reads[PAGE];
	uint64_t modseqs[PAGE]; /* the MODSEQ of the last delivery with each key */
	size_t count;
};

static bool is_wrong(struct op *op, const struct engine_row *row, uint64_t modseq)
{
	struct once once;
	return row_decode(op, &idempotency_row, row->value, &once) ||
	       (!once.released && once.modseq < modseq);
}

static struct error *repair_page(
	struct op *op, struct engine *engine, struct page *page, struct repair_report *report)
{
	struct mutations out = {.arena = &op->arena};
	TRY(engine_get_many(engine, op, page->reads, page->count, READ_NORMAL));
	for (size_t i = 0; i < page->count; i++) {
		const struct engine_read *read = &page->reads[i];
		/* Delete exactly the version that was read, so that a later delivery wins. */
		if (read->found && is_wrong(op, &read->row, page->modseqs[i]))
			mutations_delete(&out, &idempotency_table, read->partition, read->key,
				read->row.version);
	}
	report->checked += page->count;
	report->stale += out.count;
	page->count = 0;
	return page->writes ? projection_write_repairs(op, engine, &out, report) : NULL;
}

static struct error *repair_keys(struct op *op, struct engine *engine, const struct hash_map *last,
	const struct repair_bounds *bounds, struct repair_report *report)
{
	struct page *page = ARENA_NEW(&op->arena, struct page);
	struct hash_cursor cursor = {0};
	struct slice key;
	void *value;
	page->writes = bounds->version != 0;
	while (hash_map_next(last, &cursor, &key, &value)) {
		const struct row_change *change = value;
		page->modseqs[page->count] = change->modseq;
		page->reads[page->count++] = (struct engine_read){.table = &idempotency_table,
			.partition = change->partition,
			.key = change->key};
		if (page->count < BATCH_LIMIT(PAGE))
			continue;
		TRY(bounds->go_on(op, bounds->context, page->count));
		TRY(repair_page(op, engine, page, report));
	}
	TRY(bounds->go_on(op, bounds->context, page->count));
	return repair_page(op, engine, page, report);
}

struct error *repair_idempotency_keys(struct op *op, struct engine *engine,
	const struct row_changes *changes, const struct repair_bounds *bounds,
	struct repair_report *inout_report)
{
	struct hash_map last = {0}; /* partition -> struct row_change */
	uint64_t now_us = clock_realtime_us();
	for (size_t i = 0; i < changes->count; i++) {
		struct row_change *change = &changes->items[i];
		if (change->table == &idempotency_table && change->modseq <= bounds->applied &&
			change->modseq + idempotency_table.ttl_s * US_PER_S > now_us)
			hash_map_put(&last, change->partition, change);
	}
	struct error *err = repair_keys(op, engine, &last, bounds, inout_report);
	hash_map_done(&last);
	return err;
}
