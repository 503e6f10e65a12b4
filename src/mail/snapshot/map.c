/* Encodes, loads and refreshes the chunks of mailbox_map. */

#include "mail/snapshot/map.h"

#include "base/log.h"
#include "mail/snapshot/chunk.h"

/* ---- Encoding ---- */

/* A set of offsets in the chunk, as runs: how many, then the gap before each and its length. */
struct run_writer {
	struct buf runs;
	uint64_t count;
	uint32_t written; /* the end of the last run in `runs`, exclusive */
	uint32_t first;   /* the start of the open run */
	uint32_t end;     /* the end of the open run, exclusive */
};

static void end_run(struct run_writer *writer)
{
	if (writer->first == writer->end)
		return;
	buf_varint(&writer->runs, writer->first - writer->written);
	buf_varint(&writer->runs, writer->end - writer->first);
	writer->written = writer->first = writer->end;
	writer->count++;
}

/* Offsets must be added in ascending order. */
static void add_offset(struct run_writer *writer, uint32_t offset)
{
	if (offset != writer->end) {
		end_run(writer);
		writer->first = offset;
	}
	writer->end = offset + 1;
}

static void write_runs(struct run_writer *writer, struct buf *out)
{
	end_run(writer);
	buf_varint(out, writer->count);
	buf_append(out, buf_as_slice(&writer->runs));
}

struct chunk_writer {
	struct arena *arena;
	struct run_writer exists;
	struct run_writer flags[SYSTEM_FLAGS];
	struct run_writer *keywords[KEYWORDS_MAX];
	struct buf modseqs;
	uint64_t last_modseq;
};

static void add_keywords(
	struct chunk_writer *writer, uint32_t offset, const struct keyword_set *keywords)
{
	for (unsigned bit = 0; bit < KEYWORDS_MAX; bit++) {
		if (!keyword_set_has(keywords, bit))
			continue;
		if (!writer->keywords[bit]) {
			writer->keywords[bit] = ARENA_NEW(writer->arena, struct run_writer);
			writer->keywords[bit]->runs = buf_in(writer->arena);
		}
		add_offset(writer->keywords[bit], offset);
	}
}

static void add_message(struct chunk_writer *writer, uint32_t offset, uint16_t flags,
	const struct keyword_set *keywords, uint64_t modseq)
{
	add_offset(&writer->exists, offset);
	for (int i = 0; i < SYSTEM_FLAGS; i++)
		if (flags >> i & 1)
			add_offset(&writer->flags[i], offset);
	if (!keyword_set_is_empty(keywords))
		add_keywords(writer, offset, keywords);
	/* Zigzag-encode the delta, which is usually small and positive but may be negative. */
	int64_t step = (int64_t)(modseq - writer->last_modseq);
	buf_varint(&writer->modseqs, (uint64_t)step << 1 ^ (step < 0 ? UINT64_MAX : 0));
	writer->last_modseq = modseq;
}

static void write_keywords(struct chunk_writer *writer, struct buf *out)
{
	unsigned used = 0;
	for (unsigned bit = 0; bit < KEYWORDS_MAX; bit++)
		used += writer->keywords[bit] != NULL;
	buf_varint(out, used);
	for (unsigned bit = 0; bit < KEYWORDS_MAX; bit++)
		if (writer->keywords[bit]) {
			buf_u8(out, (uint8_t)bit);
			write_runs(writer->keywords[bit], out);
		}
}

struct slice map_encode_chunk(struct op *op, const struct snapshot_builder *builder, uint32_t chunk)
{
	struct chunk_writer writer = {.arena = &op->arena,
		.exists.runs = buf_in(&op->arena),
		.modseqs = buf_in(&op->arena)};
	for (int i = 0; i < SYSTEM_FLAGS; i++)
		writer.flags[i].runs = buf_in(&op->arena);
	for (size_t i = 0; i < builder->block_count; i++) {
		const struct block *block = block_open(builder->blocks[i]);
		for (uint32_t j = 0; j < block->count; j++)
			if (block->uids[j] >> MAILBOX_MAP_CHUNK_BITS == chunk)
				add_message(&writer, block->uids[j] & (CHUNK_MESSAGES - 1),
					block->flags[j],
					&builder->keywords->sets[block->keyword_sets[j]],
					block->modseqs[j]);
	}
	struct buf out = buf_in(&op->arena);
	buf_u8(&out, MAP_FORMAT);
	write_runs(&writer.exists, &out);
	for (int i = 0; i < SYSTEM_FLAGS; i++)
		write_runs(&writer.flags[i], &out);
	write_keywords(&writer, &out);
	buf_slice(&out, buf_as_slice(&writer.modseqs));
	return buf_as_slice(&out);
}

/* ---- Decoding ---- */

struct error *map_decode_chunk(
	struct op *op, struct slice bytes, uint32_t number, struct snapshot_builder *builder)
{
	struct chunk *chunk = chunk_read(op, bytes, number, builder);
	if (!chunk)
		return op_fail(op, ERR_CORRUPT, "chunk %u of a mailbox map cannot be read", number);
	builder_add_chunk(builder, chunk);
	chunk_unref(chunk);
	return NULL;
}

struct error *map_load(struct op *op, struct engine *engine, struct mailbox_id mailbox,
	struct snapshot_builder *builder, uint64_t **ret_as_of, size_t *ret_chunk_count)
{
	struct engine_rows rows;
	TRY(engine_scan_or_relaxed(engine, op, &mailbox_map_table, key_id(&op->arena, mailbox.uuid),
		SLICE_NONE, SLICE_NONE, SIZE_MAX, &rows));
	return map_decode(op, rows, builder, ret_as_of, ret_chunk_count);
}

struct error *map_decode(struct op *op, struct engine_rows rows, struct snapshot_builder *builder,
	uint64_t **ret_as_of, size_t *ret_chunk_count)
{
	*ret_as_of = NULL;
	*ret_chunk_count = 0;
	for (size_t i = 0; i < rows.count; i++) {
		struct reader key = reader_of(slice_from(rows.rows[i].key, 1));
		uint32_t chunk = reader_u32(&key);
		struct mailbox_map row;
		TRY(row_decode(op, &mailbox_map_row, rows.rows[i].value, &row));
		TRY(map_decode_chunk(op, row.chunk, chunk, builder));
		size_t count = (size_t)chunk + 1;
		uint64_t *as_of = ARENA_ARRAY(&op->arena, uint64_t, count);
		if (*ret_chunk_count)
			memcpy(as_of, *ret_as_of, *ret_chunk_count * sizeof(uint64_t));
		as_of[chunk] = row.as_of;
		*ret_as_of = as_of;
		*ret_chunk_count = count;
	}
	return NULL;
}

/* ---- Refresh ---- */

/* A chunk that some log rows change. */
struct changed_chunk {
	struct mailbox_id mailbox;
	uint32_t chunk;
	const struct log_row **rows; /* ascending */
	size_t count;
	struct changed_chunk *next;
};

struct changed_chunks {
	struct op *op;
	struct hash_map by_chunk;
	struct changed_chunk *first;
	size_t count;
};

static void touch(struct changed_chunks *t, struct mailbox_id mailbox, uint32_t uid,
	const struct log_row *row)
{
	struct arena *arena = &t->op->arena;
	uint32_t chunk = uid >> MAILBOX_MAP_CHUNK_BITS;
	struct buf key = buf_in(arena);
	buf_append(&key, ID_SLICE(mailbox));
	buf_u32(&key, chunk);
	struct changed_chunk *at = hash_map_find(&t->by_chunk, buf_as_slice(&key));
	if (!at) {
		at = ARENA_NEW(arena, struct changed_chunk);
		*at = (struct changed_chunk){.mailbox = mailbox, .chunk = chunk, .next = t->first};
		t->first = at;
		t->count++;
		hash_map_put(&t->by_chunk, buf_as_slice(&key), at);
	}
	if (at->count && at->rows[at->count - 1] == row)
		return;
	*ARENA_PUSH(arena, at->rows, at->count) = row;
}

static struct error *collect_touched(struct changed_chunks *t, const struct log_row *row)
{
	if (!row->row.entry.len)
		return NULL;
	struct log_reader log = log_entry_read(t->op, row->row.entry);
	struct log_item item;
	while (log_reader_next(&log, &item)) {
		if (item.kind == LOG_APPEND)
			touch(t, item.mailbox, item.uid, row);
		for (size_t i = 0; item.kind == LOG_EXPUNGE && i < item.expunged_count; i++)
			touch(t, item.mailbox, item.expunged[i].uid, row);
		for (size_t i = 0; item.kind == LOG_FLAGS && i < item.uids.count; i++)
			for (uint64_t uid = item.uids.ranges[i].first;
				uid <= item.uids.ranges[i].last;
				uid = (uid | (CHUNK_MESSAGES - 1)) + 1)
				touch(t, item.mailbox, (uint32_t)uid, row);
	}
	return log.err;
}

static struct error *refresh_chunk(struct op *op, const struct changed_chunk *at,
	const struct engine_read *stored, uint64_t as_of, struct snapshot_builder *builder,
	struct mutations *out)
{
	struct mailbox_map map = {0};
	if (stored->found) {
		TRY(row_decode(op, &mailbox_map_row, stored->row.value, &map));
		TRY(map_decode_chunk(op, map.chunk, at->chunk, builder));
	}
	/* The stored chunk is new enough, but may have reached only some replicas. It is written
	 * again, because the caller then raises `mapped`, and readers of the map skip the log below
	 * that. */
	if (as_of <= map.as_of) {
		mutations_put(out, &mailbox_map_table, stored->partition, stored->key,
			stored->row.value, stored->row.version);
		return NULL;
	}

	uint32_t first = at->chunk << MAILBOX_MAP_CHUNK_BITS;
	struct builder_scope scope = {.mailbox = at->mailbox,
		.first_uid = first,
		.last_uid = first | (CHUNK_MESSAGES - 1)};
	for (size_t i = 0; i < at->count; i++)
		if (at->rows[i]->modseq > map.as_of)
			TRY(builder_apply(op, builder, &scope, at->rows[i]));
	map = (struct mailbox_map){
		.as_of = as_of, .chunk = map_encode_chunk(op, builder, at->chunk)};
	mutations_put(out, &mailbox_map_table, stored->partition, stored->key,
		row_encode_in(&op->arena, &mailbox_map_row, &map), as_of);
	return NULL;
}

/* Skips a damaged chunk, so that it does not block the others. Read repair rebuilds it when the
 * mailbox is opened. */
static struct error *refresh_or_skip(struct op *op, const struct changed_chunk *at,
	const struct engine_read *stored, uint64_t as_of, struct mutations *out)
{
	struct snapshot_builder builder;
	builder_begin(&builder, NULL);
	struct error *err = refresh_chunk(op, at, stored, as_of, &builder, out);
	builder_drop(&builder);
	if (!err || err->kind != ERR_CORRUPT)
		return err;
	log_error(op, "map-chunk-damaged", FIELD_ID("mailbox", op, at->mailbox.uuid),
		FIELD_U64("chunk", at->chunk), FIELD_ERROR(op, err));
	return NULL;
}

/* Selects the chunks of mailboxes that still exist, because a removed mailbox must not get a map
 * again. */
static struct error *keep_live(struct changed_chunks *t, const struct mailbox_finder *finder,
	const struct changed_chunk ***ret_live, size_t *ret_count)
{
	*ret_live = ARENA_ARRAY(&t->op->arena, const struct changed_chunk *, t->count + 1);
	*ret_count = 0;
	for (struct changed_chunk *at = t->first; at; at = at->next) {
		bool found;
		TRY(finder->find(t->op, finder, at->mailbox, &found));
		if (found)
			(*ret_live)[(*ret_count)++] = at;
	}
	return NULL;
}

static struct error *refresh_touched(struct changed_chunks *t, struct engine *engine,
	const struct mailbox_finder *finder, uint64_t as_of, struct mutations *out)
{
	struct arena *arena = &t->op->arena;
	const struct changed_chunk **live;
	size_t count;
	TRY(keep_live(t, finder, &live, &count));
	struct engine_read *stored = ARENA_ARRAY(arena, struct engine_read, count + 1);
	for (size_t i = 0; i < count; i++)
		stored[i] = (struct engine_read){.table = &mailbox_map_table,
			.partition = key_id(arena, live[i]->mailbox.uuid),
			.key = key_u32_row(arena, live[i]->chunk)};
	TRY(engine_get_many(engine, t->op, stored, count, READ_NORMAL));
	for (size_t i = 0; i < count; i++)
		TRY(refresh_or_skip(t->op, live[i], &stored[i], as_of, out));
	return NULL;
}

struct error *map_refresh(struct op *op, struct engine *engine, const struct mailbox_finder *finder,
	const struct log_row *rows, size_t count, struct mutations *out)
{
	struct changed_chunks t = {.op = op};
	struct error *err = NULL;
	for (size_t i = 0; i < count && !err; i++)
		err = collect_touched(&t, &rows[i]);
	if (!err && count)
		err = refresh_touched(&t, engine, finder, rows[count - 1].modseq, out);
	hash_map_done(&t.by_chunk);
	return err;
}
