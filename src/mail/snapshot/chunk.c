/* Validates a stored chunk of mailbox_map, and unpacks it one block at a time. */

#include "mail/snapshot/chunk.h"

#include <assert.h>
#include <stdlib.h>

#include "base/sort.h"

/* A range of offsets in the chunk. It is kept small because a fragmented mailbox has very many. */
struct run {
	uint16_t first;
	uint16_t last;
	uint16_t keyword_set; /* only in chunk.keywords */
};

struct run_list {
	struct run *runs; /* ascending */
	size_t count;
};

struct chunk {
	uint32_t references;
	uint32_t first_uid;
	struct run_list exists;
	struct run_list flags[SYSTEM_FLAGS];
	struct run_list keywords;
	struct chunk_part *parts;
	size_t part_count;
	struct arena arena; /* holds the lists and the parts */
};

struct chunk *chunk_ref(struct chunk *chunk)
{
	__atomic_fetch_add(&chunk->references, 1, __ATOMIC_RELAXED);
	return chunk;
}

void chunk_unref(struct chunk *chunk)
{
	if (!chunk || __atomic_sub_fetch(&chunk->references, 1, __ATOMIC_ACQ_REL))
		return;
	arena_done(&chunk->arena);
	free(chunk);
}

size_t chunk_parts(const struct chunk *chunk, const struct chunk_part **ret_parts)
{
	*ret_parts = chunk->parts;
	return chunk->part_count;
}

/* ---- Runs ---- */

/* Decodes a list of runs. Each run is stored as the gap before it, followed by its length. */
static struct run_list read_runs(struct arena *arena, struct reader *reader)
{
	struct run_list list = {0};
	uint64_t count = reader_varint(reader);
	uint64_t next = 0;
	if (count > reader->rest.len / 2)
		reader->failed = true;
	if (reader->failed || !count)
		return list;
	list.runs = ARENA_ARRAY(arena, struct run, count);
	for (; list.count < count; list.count++) {
		uint64_t gap = reader_varint(reader);
		uint64_t length = reader_varint(reader);
		if (gap > CHUNK_MESSAGES || length > CHUNK_MESSAGES || !length ||
			next + gap + length > CHUNK_MESSAGES)
			reader->failed = true;
		if (reader->failed)
			return list;
		list.runs[list.count].first = (uint16_t)(next + gap);
		next += gap + length;
		list.runs[list.count].last = (uint16_t)(next - 1);
	}
	return list;
}

/* The first run that does not end before the offset. */
static size_t find_run(const struct run_list *list, uint32_t offset)
{
	return FIRST_INDEX_WHERE(i, list->count, list->runs[i].last >= offset);
}

/* How many offsets of [first, last] are in the runs. */
static uint32_t count_within(const struct run_list *list, uint32_t first, uint32_t last)
{
	uint32_t count = 0;
	for (size_t i = find_run(list, first); i < list->count && list->runs[i].first <= last; i++)
		count += MIN_OF(list->runs[i].last, last) + 1 - MAX_OF(list->runs[i].first, first);
	return count;
}

/* ---- Keywords ---- */

struct keyword_runs {
	uint8_t bit;
	struct run_list list;
	size_t at; /* the first run that has not ended yet */
};

/* Returns the keyword set at `offset`, and in *ret_last the offset up to which it stays the
 * same. */
static struct keyword_set set_at(
	struct keyword_runs *keywords, size_t count, uint32_t offset, uint32_t *ret_last)
{
	struct keyword_set set = {0};
	*ret_last = CHUNK_MESSAGES - 1;
	for (size_t i = 0; i < count; i++) {
		struct keyword_runs *keyword = &keywords[i];
		const struct run_list *list = &keyword->list;
		while (keyword->at < list->count && list->runs[keyword->at].last < offset)
			keyword->at++;
		if (keyword->at >= list->count)
			continue;
		const struct run *run = &list->runs[keyword->at];
		bool has = run->first <= offset;
		if (has)
			keyword_set_add(&set, keyword->bit);
		*ret_last = MIN_OF(*ret_last, has ? run->last : run->first - 1U);
	}
	return set;
}

/* Converts the stored runs of each keyword into runs of keyword sets. */
static void read_keywords(
	struct op *op, struct reader *reader, struct chunk *chunk, struct snapshot_builder *builder)
{
	uint64_t count = reader_varint(reader);
	if (count > KEYWORDS_MAX)
		reader->failed = true;
	if (reader->failed || !count)
		return;
	struct keyword_runs *keywords = ARENA_ARRAY(&op->arena, struct keyword_runs, count);
	for (size_t i = 0; i < count; i++) {
		keywords[i].bit = reader_u8(reader);
		keywords[i].list = read_runs(&op->arena, reader);
	}
	uint32_t last;
	for (uint32_t at = 0; at < CHUNK_MESSAGES && !reader->failed; at = last + 1) {
		struct keyword_set set = set_at(keywords, count, at, &last);
		if (!keyword_set_is_empty(&set))
			*ARENA_PUSH(&chunk->arena, chunk->keywords.runs, chunk->keywords.count) =
				(struct run){(uint16_t)at, (uint16_t)last,
					builder_keyword_set(builder, &set)};
	}
}

/* ---- Mod-sequences ---- */

static uint64_t step_from(uint64_t modseq, uint64_t zigzag)
{
	return modseq + (zigzag >> 1 ^ -(zigzag & 1));
}

/* Skips `count` MODSEQ deltas and returns the resulting MODSEQ. Most deltas are one byte long, so
 * it tries eight at a time. */
static uint64_t skip_modseqs(struct reader *reader, uint64_t modseq, uint32_t count)
{
	const uint64_t more = UINT64_C(0x8080808080808080);
	while (count && !reader->failed) {
		uint64_t steps = more;
		if (count >= sizeof(steps) && reader->rest.len >= sizeof(steps))
			LOAD(&steps, reader->rest, 0);
		if (steps & more) {
			modseq = step_from(modseq, reader_varint(reader));
			count--;
			continue;
		}
		for (size_t i = 0; i < sizeof(steps); i++)
			modseq = step_from(modseq, (uint8_t)AT(reader->rest, i));
		reader->rest = slice_from(reader->rest, sizeof(steps));
		count -= sizeof(steps);
	}
	return modseq;
}

static void read_modseqs(struct reader *reader, struct chunk *chunk)
{
	uint64_t modseq = 0;
	struct slice bytes = arena_dup(&chunk->arena, reader_slice(reader));
	struct reader modseqs = reader_of(bytes);
	for (size_t i = 0; i < chunk->part_count; i++) {
		chunk->parts[i].modseqs = modseqs.rest;
		chunk->parts[i].modseq_before = modseq;
		modseq = skip_modseqs(&modseqs, modseq, chunk->parts[i].count);
	}
	if (!reader_is_complete(&modseqs))
		reader->failed = true;
}

/* ---- Parts ---- */

static void divide(struct chunk *chunk)
{
	const struct run_list *exists = &chunk->exists;
	uint32_t count = count_within(exists, 0, CHUNK_MESSAGES - 1);
	chunk->part_count = (count + BLOCK_MESSAGES - 1) / BLOCK_MESSAGES;
	chunk->parts = ARENA_ARRAY(&chunk->arena, struct chunk_part, chunk->part_count);
	struct chunk_part *part = chunk->parts;
	for (size_t i = 0; i < exists->count; i++)
		for (uint32_t offset = exists->runs[i].first; offset <= exists->runs[i].last;) {
			if (part->count == BLOCK_MESSAGES)
				part++;
			if (!part->count)
				part->first = chunk->first_uid + offset;
			uint32_t taken = MIN_OF(
				exists->runs[i].last + 1 - offset, BLOCK_MESSAGES - part->count);
			offset += taken;
			part->count += taken;
			part->last = chunk->first_uid + offset - 1;
		}
}

static void note_flags(struct chunk *chunk)
{
	static_assert(FLAG_SEEN == 1 << 0 && FLAG_DELETED == 1 << 3, "the lists of flags");
	for (size_t i = 0; i < chunk->part_count; i++) {
		struct chunk_part *part = &chunk->parts[i];
		const uint32_t first = part->first - chunk->first_uid;
		const uint32_t last = part->last - chunk->first_uid;
		part->is_seen = count_within(&chunk->flags[0], first, last) == part->count;
		part->has_deleted = count_within(&chunk->flags[3], first, last) > 0;
	}
}

struct chunk *chunk_read(
	struct op *op, struct slice bytes, uint32_t number, struct snapshot_builder *builder)
{
	struct reader reader = reader_of(bytes);
	if (reader_u8(&reader) != MAP_FORMAT || number > UINT32_MAX >> MAILBOX_MAP_CHUNK_BITS)
		return NULL;
	struct chunk *chunk = HEAP_NEW(struct chunk);
	struct arena_mark mark = arena_mark(&op->arena);
	chunk->references = 1;
	chunk->first_uid = number << MAILBOX_MAP_CHUNK_BITS;
	chunk->exists = read_runs(&chunk->arena, &reader);
	for (size_t i = 0; i < SYSTEM_FLAGS; i++)
		chunk->flags[i] = read_runs(&chunk->arena, &reader);
	read_keywords(op, &reader, chunk, builder);
	divide(chunk);
	note_flags(chunk);
	read_modseqs(&reader, chunk);
	arena_release(&op->arena, mark);
	if (reader_is_complete(&reader))
		return chunk;
	chunk_unref(chunk);
	return NULL;
}

/* ---- Unpacking ---- */

static void unpack_uids(
	const struct chunk *chunk, const struct chunk_part *part, struct block *block)
{
	uint32_t count = 0;
	uint32_t from = part->first - chunk->first_uid;
	for (size_t i = find_run(&chunk->exists, from); count < part->count; i++) {
		const struct run *run = &chunk->exists.runs[i];
		uint32_t first = MAX_OF(run->first, from);
		uint32_t length = MIN_OF(run->last + 1 - first, part->count - count);
		for (uint32_t j = 0; j < length; j++)
			block->uids[count + j] = chunk->first_uid + first + j;
		count += length;
	}
}

/* Positions in a block, from `first` up to but not including `end`. */
struct position_range {
	uint32_t first;
	uint32_t end;
};

/* The messages of a run that are in the part. */
static struct position_range positions_of(const struct chunk *chunk, const struct chunk_part *part,
	const struct block *block, const struct run *run)
{
	uint32_t first = chunk->first_uid + run->first;
	uint32_t last = chunk->first_uid + run->last;
	return (struct position_range){.first = first <= part->first ? 0 : block_find(block, first),
		.end = last >= part->last ? part->count : block_find(block, last + 1)};
}

static void unpack_flags(
	const struct chunk *chunk, const struct chunk_part *part, struct block *block)
{
	uint32_t from = part->first - chunk->first_uid;
	uint32_t to = part->last - chunk->first_uid;
	for (unsigned i = 0; i < SYSTEM_FLAGS; i++) {
		const struct run_list *list = &chunk->flags[i];
		for (size_t j = find_run(list, from); j < list->count && list->runs[j].first <= to;
			j++) {
			struct position_range has =
				positions_of(chunk, part, block, &list->runs[j]);
			for (uint32_t at = has.first; at < has.end; at++)
				block->flags[at] |= (uint8_t)(1 << i);
		}
	}
}

static void unpack_keywords(
	const struct chunk *chunk, const struct chunk_part *part, struct block *block)
{
	const struct run_list *list = &chunk->keywords;
	uint32_t to = part->last - chunk->first_uid;
	for (size_t i = find_run(list, part->first - chunk->first_uid);
		i < list->count && list->runs[i].first <= to; i++) {
		struct position_range has = positions_of(chunk, part, block, &list->runs[i]);
		for (uint32_t at = has.first; at < has.end; at++)
			block->keyword_sets[at] = list->runs[i].keyword_set;
	}
}

void chunk_unpack(const struct chunk *chunk, size_t number, struct block *block)
{
	const struct chunk_part *part = &chunk->parts[number];
	struct reader modseqs = reader_of(part->modseqs);
	uint64_t modseq = part->modseq_before;
	unpack_uids(chunk, part, block);
	unpack_flags(chunk, part, block);
	unpack_keywords(chunk, part, block);
	for (uint32_t at = 0; at < part->count; at++)
		block->modseqs[at] = modseq = step_from(modseq, reader_varint(&modseqs));
}
