#include "jobs/backup/scrub.h"

#include <stdlib.h>

#include "base/clock.h"
#include "node/clock_guard.h"
#include "jobs/backup/settings.h"

/* The result of a verification is stored in an object's name, because the server may be unable to
 * read a file that root has written. */
static const char *verdict_prefix(struct arena *arena, uint32_t number, struct uuid id)
{
	return arena_printf(arena, "%sverified.", run_prefix(arena, number, id));
}

struct error *run_verdict_put(
	struct op *op, struct backup_store *store, const struct backup_run *run, bool is_damaged)
{
	return backup_store_put(op, store,
		arena_printf(&op->arena, "%s%llu.%s",
			verdict_prefix(&op->arena, run->number, run->id),
			(unsigned long long)clock_realtime_us(), is_damaged ? "damaged" : "sound"),
		SLICE("\n"));
}

struct error *run_verdict_get(struct op *op, struct backup_store *store, uint32_t number,
	struct uuid id, struct run_verdict *ret_verdict)
{
	const char *prefix = verdict_prefix(&op->arena, number, id);
	struct backup_names names;
	*ret_verdict = (struct run_verdict){0};
	TRY(backup_store_list(op, store, prefix, &names));
	for (size_t i = 0; i < names.count; i++) {
		struct slice rest = slice_from(
				     slice_from_cstr(names.items[i].name), strlen(prefix)),
			     digits;
		uint64_t at_us;
		if (slice_split(&rest, '.', &digits) && slice_parse_u64(digits, &at_us) &&
			!clock_is_in_future(at_us))
			*ret_verdict =
				(struct run_verdict){at_us, !slice_equal(rest, SLICE("sound"))};
	}
	return NULL;
}

/* Returns when the pack was last read, or else when it was written. */
static uint64_t seen_us(const struct backup_pack *pack)
{
	return pack->read_us ? pack->read_us : pack->created_us;
}

static int compare_seen(const void *left, const void *right)
{
	return (seen_us(left) > seen_us(right)) - (seen_us(left) < seen_us(right));
}

/* Does the listed object have the pack's size? If no size is recorded, the pack's weight is used,
 * which equals its size unless several entries share a chunk. */
static bool has_expected_size(const struct backup_object *object, const struct backup_pack *pack)
{
	return object && (object->size == UINT64_MAX ||
				 object->size == (pack->size ? pack->size : pack->weight));
}

struct error *scrub_choose_packs(
	struct op *op, struct backup_store *store, struct run_manifest *base, struct slice *ret_ids)
{
	const uint64_t now_us = clock_realtime_us(), period_us = backup_config.verify_ms * 1000;
	const uint64_t passed_us = now_us - MIN_OF(uuid_made_at_us(base->run.id), now_us);
	const uint64_t next_run_us = now_us + backup_config.interval_ms * 1000;
	struct buf ids = buf_in(&op->arena);
	struct backup_names packs, copies;
	struct run_verdict verdict;
	double share = 0;
	TRY(run_verdict_get(op, store, base->run.number, base->run.id, &verdict));
	TRY(backup_store_list(op, store, "packs/", &packs));
	TRY(backup_store_list(op, store, backup_copy_name(&op->arena, "packs/"), &copies));
	for (size_t i = 0; period_us && i < base->pack_count; i++)
		share += (double)base->packs[i].used * (double)passed_us / (double)period_us;
	if (base->pack_count)
		qsort(base->packs, base->pack_count, sizeof(*base->packs), compare_seen);
	for (size_t i = 0; i < base->pack_count; i++) {
		const struct backup_pack *pack = &base->packs[i];
		const char *name = pack_name(&op->arena, pack->id);
		const bool is_due =
			period_us && (share > 0 || seen_us(pack) + period_us <= next_run_us ||
					     clock_is_in_future(seen_us(pack)));
		if (is_due || verdict.is_damaged ||
			!has_expected_size(backup_names_find(packs, name), pack) ||
			(pack->has_copy &&
				!has_expected_size(backup_names_find(copies,
							   backup_copy_name(&op->arena, name)),
					pack)))
			buf_u64(&ids, pack->id);
		share -= (double)pack->used;
	}
	*ret_ids = buf_as_slice(&ids);
	return NULL;
}

static bool is_archived(struct backup_names names, const char *name)
{
	const struct backup_object *object = backup_names_find(names, name);
	return object && object->is_archived;
}

struct error *scrub_count_archived(struct op *op, struct backup_store *store,
	const struct run_manifest *manifest, uint64_t *ret_count)
{
	struct backup_names packs, copies;
	*ret_count = 0;
	if (!backup_config.s3.bucket)
		return NULL;

	TRY(backup_store_list(op, store, "packs/", &packs));
	TRY(backup_store_list(op, store, backup_copy_name(&op->arena, "packs/"), &copies));
	for (size_t i = 0; i < manifest->pack_count; i++) {
		const char *name = pack_name(&op->arena, manifest->packs[i].id);
		*ret_count += is_archived(packs, name) ||
			      is_archived(copies, backup_copy_name(&op->arena, name));
	}
	return NULL;
}

uint64_t scrub_unverified_since_us(const struct run_manifest *manifest, uint64_t before_us)
{
	const uint64_t begun_us = uuid_made_at_us(manifest->run.id);
	const uint64_t found_us =
		manifest->run.damaged_packs ? begun_us : MIN_OF(before_us, begun_us);
	for (size_t i = 0; i < manifest->pack_count; i++)
		if (seen_us(&manifest->packs[i]) < found_us)
			return found_us;
	return 0;
}

static bool uses_any(const struct backup_entry *entry, const struct hash_map *packs)
{
	struct reader uses = reader_of(entry->packs);
	for (uint64_t pack, bytes; backup_next_pack_use(&uses, &pack, &bytes);)
		if (hash_map_find(packs, pack_key(&pack)))
			return true;
	return false;
}

/* Chunks are visited in batches, so that no list of all chunks is needed. */
struct batch {
	struct backup_chunk chunks[256];
	size_t count;
	const struct backup_pack *pack; /* the pack that holds these chunks */
};

static struct error *visit_batch(struct op *op, struct backup_store *store, struct batch *batch,
	struct chunk_visitor visitor)
{
	const struct chunk_list chunks = {batch->chunks, batch->count};
	if (!batch->count)
		return NULL;
	batch->count = 0;
	visitor.choice = PACK_ONLY;
	TRY(chunks_visit(op, store, chunks, &visitor));
	visitor.choice = COPY_ONLY;
	return batch->pack->has_copy ? chunks_visit(op, store, chunks, &visitor) : NULL;
}

struct error *scrub_entry(struct op *op, struct backup_store *store,
	const struct backup_entry *entry, const struct hash_map *packs,
	struct chunk_visitor visitor)
{
	struct backup_record record = {.kind = RECORD_CHUNK, .chunk = backup_entry_index(entry)};
	struct slice bytes;
	if (!uses_any(entry, packs))
		return NULL;
	struct error *err = pack_read_chunk(op, store, &record.chunk, &bytes);
	if (err)
		return backup_error_is_damage(err)
			       ? visitor.take(op, visitor.context, &record.chunk, SLICE_NONE, err)
			       : err;
	struct backup_records records = backup_records_of(op, bytes);
	struct batch *batch = ARENA_NEW(&op->arena, struct batch);
	do {
		const struct backup_pack *pack =
			record.kind == RECORD_CHUNK
				? hash_map_find(packs, pack_key(&record.chunk.pack))
				: NULL;
		if (!pack)
			continue;
		if (pack != batch->pack || batch->count == ARRAY_SIZE(batch->chunks))
			TRY(visit_batch(op, store, batch, visitor));
		batch->pack = pack;
		batch->chunks[batch->count++] = record.chunk;
	} while (backup_record_next(&records, &record));
	TRY(records.err);
	return visit_batch(op, store, batch, visitor);
}

uint64_t scrub_read_in_full_us(const struct run_manifest *manifest)
{
	uint64_t oldest_us = UINT64_MAX, first_run = UINT64_MAX, first_unread_run = UINT64_MAX;
	for (size_t i = 0; i < manifest->pack_count; i++) {
		const struct backup_pack *pack = &manifest->packs[i];
		oldest_us = MIN_OF(oldest_us, seen_us(pack));
		first_run = MIN_OF(first_run, pack->id >> 32);
		if (!pack->read_us)
			first_unread_run = MIN_OF(first_unread_run, pack->id >> 32);
	}
	return first_run < first_unread_run ? oldest_us : 0;
}
