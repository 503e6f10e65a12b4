/* The index by due time: writing and reading entries, and dropping finished slots. */

#include "mta/queue/internal.h"

#include "base/world.h"

#define PAGE_ENTRIES BATCH_LIMIT(500)

/* An entry never changes, so its version only has to be below that of its slot's delete. */
static uint64_t slot_version(uint32_t slot, bool is_delete)
{
	return slot * QUEUE_SLOT_US + is_delete;
}

struct queue_entry entry_of(const struct queue_item *item)
{
	bool is_remote = item->recipient_count && !queue_item_is_local(item);
	return (struct queue_entry){.sender = queue_item_origin(item),
		.recipient = is_remote ? item->recipients[0].address : SLICE_NONE,
		.priority = item->envelope.priority,
		.route = item->group.route,
		.flow = item->group.flow,
		.is_user_priority = item->envelope.is_user_priority};
}

void entry_put(struct mutations *out, struct engine *engine, const struct queue_item *item,
	uint64_t started_in, uint64_t written_us)
{
	struct arena *arena = out->arena;
	struct queue_entry entry = entry_of(item);
	entry.started_in = started_in;
	entry.written_us = written_us;
	uint32_t slot = slot_of(item->group.due_us);
	mutations_put(out, &queue_slot_table,
		key_queue_slot(arena, item->envelope.shard, slot, engine->datacenter),
		key_queue_entry(arena, item->group.due_us, item->id, item->number),
		row_encode_in(arena, &queue_entry_row, &entry), slot_version(slot, false));
}

static struct error *decode_entry(struct op *op, const struct engine_row *row, struct entry *entry)
{
	struct reader key = reader_of(slice_from(row->key, 1));
	entry->at.due_us = reader_u64(&key);
	bool has_id = uuid_from_slice(reader_bytes(&key, sizeof(struct uuid)), &entry->at.mail);
	entry->at.group = reader_u32(&key);
	if (!has_id || !reader_is_complete(&key))
		return op_fail(op, ERR_CORRUPT, "an entry of the queue's index has a damaged key");
	/* The key is enough to find the mail; the columns only help to schedule it. */
	if (row_decode(op, &queue_entry_row, row->value, &entry->row))
		entry->row = (struct queue_entry){0};
	return NULL;
}

struct error *entries_read_in(struct op *op, struct engine *engine, struct slice datacenter,
	uint32_t shard, struct position *from, uint64_t to_us, struct entry **ret_entries,
	size_t *ret_count)
{
	struct arena *arena = &op->arena;
	struct engine_rows rows;
	uint32_t slot = slot_of(from->due_us);
	uint64_t end_us = MIN_OF(to_us + 1, (slot + 1) * QUEUE_SLOT_US);
	TRY(engine_scan(engine, op, &queue_slot_table,
		key_queue_slot(arena, shard, slot, datacenter),
		key_queue_entry(arena, from->due_us, from->mail, from->group),
		key_queue_entry(arena, end_us, (struct uuid){0}, 0), PAGE_ENTRIES, false,
		READ_NORMAL, &rows));
	struct entry *entries = ARENA_ARRAY(arena, struct entry, rows.count + 1);
	for (size_t i = 0; i < rows.count; i++)
		TRY(decode_entry(op, &rows.rows[i], &entries[i]));
	*from = (struct position){.due_us = end_us};
	if (rows.count == PAGE_ENTRIES) {
		*from = entries[rows.count - 1].at;
		from->group++;
	}
	*ret_entries = entries;
	*ret_count = rows.count;
	return NULL;
}

struct error *entries_read(struct op *op, struct engine *engine, uint32_t shard,
	struct position *from, uint64_t to_us, struct entry **ret_entries, size_t *ret_count)
{
	return entries_read_in(
		op, engine, engine->datacenter, shard, from, to_us, ret_entries, ret_count);
}

void entry_put_delete(struct mutations *out, struct slice partition, struct position at)
{
	mutations_delete(out, &queue_slot_table, partition,
		key_queue_entry(out->arena, at.due_us, at.mail, at.group),
		slot_version(slot_of(at.due_us), true));
}

static struct error *drop_page(
	struct op *op, struct engine *engine, uint32_t shard, uint32_t slot, struct position *from)
{
	struct arena *arena = &op->arena;
	struct slice partition = key_queue_slot(arena, shard, slot, engine->datacenter);
	struct entry *entries;
	size_t count;
	TRY(entries_read(op, engine, shard, from, UINT64_MAX - 1, &entries, &count));
	struct mutations deletes = {.arena = arena};
	for (size_t i = 0; i < count; i++)
		entry_put_delete(&deletes, partition, entries[i].at);
	if (count && engine->drops_partitions) {
		deletes.count = 1;
		deletes.items[0].key = SLICE_NONE;
		from->due_us = (slot + 1) * QUEUE_SLOT_US;
	}
	return count ? engine_write(engine, op, deletes.items, deletes.count, RELAXED) : NULL;
}

struct error *slot_drop(struct op *op, struct engine *engine, uint32_t shard, uint32_t slot)
{
	struct position from = {.due_us = slot * QUEUE_SLOT_US};
	while (slot_of(from.due_us) == slot) {
		struct arena_mark mark = arena_mark(&op->arena);
		TRY(op_release(op, mark, drop_page(op, engine, shard, slot, &from)));
	}
	return NULL;
}
