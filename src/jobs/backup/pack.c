/* Writes packs, and reads chunks from them. */

#include "jobs/backup/pack.h"

#include <stdlib.h>

#include "jobs/backup/settings.h"
#include "base/clock.h"
#include "base/digest.h"
#include "base/random.h"

#define READ_BYTES_MAX MIB(4)
#define READ_CHUNKS_MAX 256

const char *pack_name(struct arena *arena, uint64_t id)
{
	return arena_printf(arena, "packs/%08u-%010u", (unsigned)(id >> 32), (unsigned)id);
}

bool pack_name_parse(const char *name, uint64_t *ret_id)
{
	struct slice rest = slice_from(slice_from_cstr(name), strlen("packs/")), first;
	uint32_t number, random;
	if (!slice_split(&rest, '-', &first) || !slice_parse_u32(first, &number) ||
		!slice_parse_u32(rest, &random))
		return false;
	*ret_id = (uint64_t)number << 32 | random;
	return true;
}

struct uuid chunk_key_of(struct slice records)
{
	uint8_t digest[SHA256_SIZE];
	struct uuid key;
	sha256_of(records, digest);
	memcpy(key.bytes, digest, sizeof(key.bytes));
	return key;
}

/* ---- Writing ---- */

static struct error *close_pack(struct op *op, struct pack_writer *writer, struct open_pack *pack)
{
	if (!pack->bytes.len)
		return NULL;
	const bool has_copy = pack == &writer->open[PACK_METADATA];
	const char *name = pack_name(&op->arena, pack->id);
	const struct slice bytes = buf_as_slice(&pack->bytes);
	struct error *err = backup_store_put(op, writer->store, name, bytes);
	if (!err && has_copy)
		err = backup_store_put(
			op, writer->store, backup_copy_name(&op->arena, name), bytes);
	if (err) {
		writer->has_failed = true;
		return op_wrap(op, err, "write to the backup");
	}
	backup_record_put(&writer->records, RECORD_PACK,
		&(struct backup_pack){pack->id, clock_realtime_us(), bytes.len, .size = bytes.len,
			.has_copy = has_copy});
	writer->bytes += bytes.len * (1 + has_copy);
	writer->objects += 1 + has_copy;
	pack->bytes.len = 0;
	return NULL;
}

struct error *pack_writer_add(struct op *op, struct pack_writer *writer, enum pack_kind kind,
	struct slice records, struct backup_chunk *inout_chunk)
{
	struct open_pack *pack = &writer->open[kind];
	struct arena_mark mark = arena_mark(&op->arena);
	struct slice sealed;
	TRY(backup_store_seal(op, writer->store, inout_chunk->key, records, &sealed));
	if (!pack->bytes.len)
		pack->id = (uint64_t)writer->run_number << 32 | (uint32_t)random_u64();
	inout_chunk->pack = pack->id;
	inout_chunk->offset = pack->bytes.len;
	inout_chunk->length = sealed.len;
	buf_append(&pack->bytes, sealed);
	arena_release(&op->arena, mark);
	return pack->bytes.len >= backup_config.pack_bytes ? close_pack(op, writer, pack) : NULL;
}

struct error *pack_writer_flush(struct op *op, struct pack_writer *writer)
{
	TRY(close_pack(op, writer, &writer->open[0]));
	return close_pack(op, writer, &writer->open[1]);
}

void pack_writer_done(struct pack_writer *writer)
{
	buf_done(&writer->open[0].bytes);
	buf_done(&writer->open[1].bytes);
	buf_done(&writer->records);
}

/* ---- Reading ---- */

static bool has_key(struct op *op, const struct backup_chunk *chunk, struct slice bytes)
{
	struct backup_records records = backup_records_of(op, bytes);
	struct backup_record first;
	if (chunk->kind != CHUNK_CONTENT)
		return uuid_equal(chunk_key_of(bytes), chunk->key);
	return backup_record_next(&records, &first) && first.kind == RECORD_CONTENT &&
	       uuid_equal(first.content.id, chunk->key);
}

/* Decrypts and verifies a chunk. The manifest was readable with our keys, so an unknown key name
 * here means damage, not a missing key. */
static struct error *open_chunk(struct op *op, const struct backup_store *store, const char *name,
	const struct backup_chunk *chunk, struct slice sealed, struct slice *ret_records)
{
	struct error *err = backup_store_unseal(op, store, chunk->key, sealed, ret_records);
	if (!err && has_key(op, chunk, *ret_records))
		return NULL;
	return op_fail(op, ERR_CORRUPT, "%s is damaged at offset %llu: %s", name,
		(unsigned long long)chunk->offset,
		err ? err->message : "it has another chunk there");
}

static struct error *read_from(struct op *op, struct backup_store *store, const char *name,
	const struct backup_chunk *chunk, struct slice *ret_records)
{
	struct slice sealed;
	TRY(backup_store_get(op, store, name, chunk->offset, chunk->length, &sealed));
	return open_chunk(op, store, name, chunk, sealed, ret_records);
}

struct error *pack_read_chunk(struct op *op, struct backup_store *store,
	const struct backup_chunk *chunk, struct slice *ret_records)
{
	const char *name = pack_name(&op->arena, chunk->pack);
	struct error *err = read_from(op, store, name, chunk, ret_records);
	if (!backup_error_is_damage(err))
		return err;
	struct error *again =
		read_from(op, store, backup_copy_name(&op->arena, name), chunk, ret_records);
	return backup_error_is_damage(again) ? err : again;
}

struct error *chunks_of_entry(struct op *op, struct backup_store *store,
	const struct backup_entry *entry, struct chunk_list *ret_chunks)
{
	const struct backup_chunk index = backup_entry_index(entry);
	struct backup_record record;
	struct slice bytes;
	*ret_chunks = (struct chunk_list){0};
	TRY(pack_read_chunk(op, store, &index, &bytes));
	struct backup_records records = backup_records_of(op, bytes);
	while (backup_record_next(&records, &record))
		if (record.kind == RECORD_CHUNK)
			*ARENA_PUSH(&op->arena, ret_chunks->items, ret_chunks->count) =
				record.chunk;
	return records.err;
}

static size_t count_adjacent(struct chunk_list chunks)
{
	const struct backup_chunk *first = chunks.items;
	size_t count = 1;
	while (count < MIN_OF(chunks.count, (size_t)READ_CHUNKS_MAX) &&
		first[count].pack == first->pack &&
		first[count].offset == first[count - 1].offset + first[count - 1].length &&
		first[count].offset - first->offset < READ_BYTES_MAX)
		count++;
	return count;
}

static struct error *visit_adjacent(struct op *op, struct backup_store *store,
	const struct backup_chunk *first, size_t count, const struct chunk_visitor *visitor)
{
	const struct backup_chunk *last = first + count - 1;
	struct slice bytes = SLICE_NONE;
	const char *name = pack_name(&op->arena, first->pack);
	if (visitor->choice == COPY_ONLY)
		name = backup_copy_name(&op->arena, name);
	struct error *missing = backup_store_get(op, store, name, first->offset,
		last->offset + last->length - first->offset, &bytes);
	if (missing && !backup_error_is_damage(missing))
		return missing;
	for (const struct backup_chunk *chunk = first; chunk <= last; chunk++) {
		struct slice sealed = slice_from(bytes, chunk->offset - first->offset);
		struct slice records = SLICE_NONE;
		struct error *damage = missing;
		if (!damage)
			damage = open_chunk(op, store, name, chunk,
				slice_range(sealed, 0, chunk->length), &records);
		/* The chunk is read again by itself, because a bad sector elsewhere in the range
		 * may have failed the combined read. */
		if (damage && visitor->choice == PACK_OR_COPY)
			damage = pack_read_chunk(op, store, chunk, &records);
		if (damage && !backup_error_is_damage(damage))
			return damage;
		TRY(visitor->take(
			op, visitor->context, chunk, damage ? SLICE_NONE : records, damage));
	}
	return visitor->flush ? visitor->flush(op, visitor->context) : NULL;
}

struct error *chunks_visit(struct op *op, struct backup_store *store, struct chunk_list chunks,
	const struct chunk_visitor *visitor)
{
	struct arena_mark mark = arena_mark(&op->arena);
	while (chunks.count) {
		size_t count = count_adjacent(chunks);
		TRY(op_release(op, mark, visit_adjacent(op, store, chunks.items, count, visitor)));
		chunks = (struct chunk_list){chunks.items + count, chunks.count - count};
	}
	return NULL;
}
