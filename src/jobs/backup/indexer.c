/* Turns the rows and content of one backup entry into chunks, and writes the index that lists them.
 * Rows are cut into chunks at boundaries that do not depend on earlier rows, and each blob is one
 * chunk. A chunk that an earlier run has stored is reused, unless its pack is outdated. Content
 * that the store cannot read is taken from an earlier pack if possible, and is otherwise recorded
 * as a problem. */

#include "jobs/backup/indexer.h"

#include <stdlib.h>

#include "base/clock.h"
#include "node/ahead.h"
#include "jobs/backup/saved_account.h"
#include "storage/blob/blob.h"
#include "storage/schema/keys.h"
#include "storage/schema/message.h"

/* A chunk ends after a large partition, or after a partition that is selected by its key. So the
 * boundaries do not depend on earlier rows, and unchanged rows give the same chunks in the next
 * run. */
#define LARGE_PARTITION KIB(16)
#define PARTITIONS_PER_CHUNK 256
#define CHUNK_BYTES_MAX MIB(4)
#define READ_GROUP 8
#define READ_TRIES 3
/* The total time for which one segment waits for unavailable stores. */
#define OUTAGE_WAIT_MAX_NS (60 * NS_PER_S)
#define PAUSE_NS (500 * NS_PER_MS)
/* The limit on shared blobs that a part remembers, which bounds its memory. Any further ones are
 * copied once for each account. */
#define SHARED_MAX 1000000

/* A chunk that is in the backup already. An account has one for each message, so they are kept in
 * an array rather than a map. */
struct known_chunk {
	struct backup_chunk chunk;
	bool has_copy; /* only chunks of metadata have a second copy */
	bool is_added;
};

struct error *backup_keep_pace(struct op *op, const struct backup_source *source, size_t rows)
{
	if (!source->pace || source->pace(source->pace_context, rows))
		return NULL;
	return op_fail(op, ERR_CANCELLED, "the task is stopping");
}

bool part_output_wait(struct part_output *output)
{
	if (output->waited_ns >= OUTAGE_WAIT_MAX_NS)
		return false;
	clock_sleep_ns(PAUSE_NS);
	output->waited_ns += PAUSE_NS;
	return true;
}

void indexer_init(struct indexer *indexer, struct part_output *output)
{
	*indexer = (struct indexer){.output = output};
	arena_init(&indexer->arena);
	hash_map_init(&indexer->added);
	hash_map_init(&indexer->pack_use);
}

void indexer_done(struct indexer *indexer)
{
	buf_done(&indexer->known);
	buf_done(&indexer->elsewhere);
	hash_map_done(&indexer->added);
	hash_map_done(&indexer->pack_use);
	buf_done(&indexer->index);
	buf_done(&indexer->rows);
	buf_done(&indexer->partition);
	arena_done(&indexer->arena);
}

static void remember(struct arena *arena, struct hash_map *map, const struct backup_chunk *chunk)
{
	struct backup_chunk *kept = ARENA_NEW(arena, struct backup_chunk);
	*kept = *chunk;
	hash_map_put(map, uuid_as_slice(&chunk->key), kept);
}

static int compare_keys(const void *left, const void *right)
{
	return uuid_compare(((const struct known_chunk *)left)->chunk.key,
		((const struct known_chunk *)right)->chunk.key);
}

static struct known_chunk *find_known(const struct buf *known, struct uuid key)
{
	const struct known_chunk wanted = {.chunk.key = key};
	return known->len ? bsearch(&wanted, known->ptr, known->len / sizeof(wanted),
				    sizeof(wanted), compare_keys)
			  : NULL;
}

static struct error *load_known_chunks(
	struct op *op, struct indexer *indexer, const struct backup_entry *entry, struct buf *known)
{
	const struct backup_chunk index = backup_entry_index(entry);
	struct arena_mark mark = arena_mark(&op->arena);
	struct backup_record record;
	struct slice bytes;
	struct error *err = pack_read_chunk(op, indexer->output->writer.store, &index, &bytes);
	struct backup_records records = backup_records_of(op, err ? SLICE_NONE : bytes);
	while (backup_record_next(&records, &record))
		if (record.kind == RECORD_CHUNK)
			buf_append(known, slice_of(&(struct known_chunk){record.chunk,
							   entry->has_copies, false},
						  sizeof(struct known_chunk)));
	TRY(op_release(op, mark, backup_error_is_damage(err) ? NULL : err));
	if (known->len)
		qsort(known->ptr, known->len / sizeof(struct known_chunk),
			sizeof(struct known_chunk), compare_keys);
	return NULL;
}

void indexer_restart(struct op *op, struct indexer *indexer)
{
	struct backup_records records = backup_records_of(op, buf_as_slice(&indexer->index));
	struct buf known = indexer->known, fresh = buf_heap();
	struct backup_record record;
	while (backup_record_next(&records, &record)) {
		const struct known_chunk written = {record.chunk, true, false};
		struct known_chunk *old = find_known(&known, record.chunk.key);
		if (!old)
			buf_append(&fresh, slice_of(&written, sizeof(written)));
		else if (old->chunk.pack != written.chunk.pack)
			*old = written;
	}
	buf_append(&known, buf_as_slice(&fresh));
	buf_done(&fresh);
	struct known_chunk *all = (struct known_chunk *)(void *)known.ptr;
	const size_t count = known.len / sizeof(*all);
	for (size_t i = 0; i < count; i++)
		all[i].is_added = false;
	if (count)
		qsort(all, count, sizeof(*all), compare_keys);
	struct part_output *output = indexer->output;
	indexer->known = buf_heap();
	indexer_done(indexer);
	indexer_init(indexer, output);
	indexer->known = known;
}

struct error *indexer_reuse(
	struct op *op, struct indexer *indexer, const struct backup_entry *earlier)
{
	return load_known_chunks(op, indexer, earlier, &indexer->known);
}

struct error *indexer_leave_out(
	struct op *op, struct indexer *indexer, const struct backup_entry *other)
{
	return load_known_chunks(op, indexer, other, &indexer->elsewhere);
}

void indexer_add_problem(struct indexer *indexer, const char *text)
{
	const char *kept = arena_cstr(&indexer->arena, slice_from_cstr(text));
	*ARENA_PUSH(&indexer->arena, indexer->problems, indexer->problem_count) = kept;
}

static void count_use(struct indexer *indexer, const struct backup_chunk *chunk)
{
	struct slice id = slice_of(&chunk->pack, sizeof(chunk->pack));
	uint64_t *bytes = hash_map_find(&indexer->pack_use, id);
	if (!bytes) {
		bytes = ARENA_NEW(&indexer->arena, uint64_t);
		hash_map_put(&indexer->pack_use, id, bytes);
	}
	*bytes += chunk->length;
}

static void list_chunk(struct indexer *indexer, const struct backup_chunk *chunk)
{
	backup_record_put(&indexer->index, RECORD_CHUNK, chunk);
	count_use(indexer, chunk);
}

/* Reuses the chunk if the backup has it already. Returns false if it must be written. */
static bool reuse(struct indexer *indexer, struct uuid key, enum pack_kind kind)
{
	struct part_output *output = indexer->output;
	const struct known_chunk *known = find_known(&indexer->known, key);
	const struct backup_chunk *chunk =
		known && (kind == PACK_MAIL || known->has_copy) ? &known->chunk : NULL;
	if (find_known(&indexer->elsewhere, key))
		return true;
	if (!chunk ||
		hash_map_find(&output->outdated, slice_of(&chunk->pack, sizeof(chunk->pack)))) {
		chunk = hash_map_find(&output->shared, uuid_as_slice(&key));
		if (!chunk)
			return false;
		backup_record_put(&output->writer.records, RECORD_PACK,
			&(struct backup_pack){.id = chunk->pack, .weight = chunk->length});
	}
	list_chunk(indexer, chunk);
	return true;
}

/* ---- Rows ---- */

struct error *indexer_cut(struct op *op, struct indexer *indexer)
{
	const struct slice rows = buf_as_slice(&indexer->rows);
	if (!rows.len)
		return NULL;
	struct backup_chunk chunk = {.kind = CHUNK_ROWS, .key = chunk_key_of(rows)};
	if (!reuse(indexer, chunk.key, PACK_METADATA)) {
		TRY(pack_writer_add(op, &indexer->output->writer, PACK_METADATA, rows, &chunk));
		list_chunk(indexer, &chunk);
	}
	indexer->rows.len = indexer->partition_start = 0;
	return NULL;
}

struct error *indexer_add_row(struct op *op, struct indexer *indexer, const struct mutation *row)
{
	const struct slice last = buf_as_slice(&indexer->partition);
	if (!slice_equal(last, row->partition)) {
		if (indexer->rows.len - indexer->partition_start >= LARGE_PARTITION ||
			(last.len && chunk_key_of(last).bytes[0] % PARTITIONS_PER_CHUNK == 0))
			TRY(indexer_cut(op, indexer));
		indexer->partition.len = 0;
		buf_append(&indexer->partition, row->partition);
		indexer->partition_start = indexer->rows.len;
	}
	backup_record_put_row(&indexer->rows, row);
	return indexer->rows.len >= CHUNK_BYTES_MAX ? indexer_cut(op, indexer) : NULL;
}

/* ---- Content ---- */

static enum pack_kind pack_kind_of(const struct image_content *content)
{
	return content->kind == IMAGE_DOCUMENT ? PACK_METADATA : PACK_MAIL;
}

static bool has_content(void *context, struct uuid id)
{
	const struct indexer *indexer = context;
	const struct known_chunk *known = find_known(&indexer->known, id);
	return known ? known->is_added : hash_map_find(&indexer->added, uuid_as_slice(&id)) != NULL;
}

static void note_added(struct indexer *indexer, struct uuid id)
{
	struct known_chunk *known = find_known(&indexer->known, id);
	if (known)
		known->is_added = true;
	else
		hash_map_put(&indexer->added, uuid_as_slice(&id), indexer);
}

/* Checks whether the store is up by reading an id that was just generated. A working store answers
 * that it has no such blob. */
static bool store_responds(struct op *op, struct blob_store *store)
{
	struct slice bytes;
	return backup_error_is_damage(
		blob_read(store, op, (struct blob_id){uuid_v7()}, 0, 1, &bytes));
}

/* Repeats a failed read. An error that persists while the store responds, as from a bad sector or a
 * wrong file owner, counts as damage for this run. */
static struct error *read_again(struct op *op, struct part_output *output, struct blob_part *part)
{
	struct blob_store *store = output->source.stored;
	for (unsigned tries = 1; part->err && error_is_outage(part->err);) {
		const bool responds = store_responds(op, store);
		tries = responds ? tries + 1 : 1;
		if (tries > READ_TRIES) {
			part->err =
				op_fail(op, ERR_CORRUPT, "%s", error_chain(&op->arena, part->err));
			break;
		}
		if (!part_output_wait(output) && !responds)
			break;
		TRY(backup_keep_pace(op, &output->source, 0));
		part->err = blob_read(store, op, part->id, 0, UINT64_MAX, &part->bytes);
	}
	return NULL;
}

/* Handles content that the store cannot read. An earlier run's pack, which this run is replacing,
 * may have the only intact copy. If none has it, the run records a problem. */
static struct error *read_from_earlier_pack(struct op *op, struct indexer *indexer,
	const struct blob_part *part, struct slice *ret_records)
{
	const struct known_chunk *old = find_known(&indexer->known, part->id.uuid);
	struct error *err = part->err;
	if (old && backup_error_is_damage(err))
		err = pack_read_chunk(op, indexer->output->writer.store, &old->chunk, ret_records);
	if (!backup_error_is_damage(err))
		return err;
	*ret_records = SLICE_NONE;
	indexer_add_problem(indexer,
		arena_printf(&op->arena, "content %s cannot be read: %s",
			uuid_text(&op->arena, part->id.uuid), error_chain(&op->arena, part->err)));
	return NULL;
}

/* Encodes a blob, and its message's summary. A missing or damaged summary is left out, because it
 * is rebuilt from the content when it is needed. */
static struct slice encode_content(struct arena *arena, const struct image_content *content,
	struct slice bytes, const struct engine_read *summary)
{
	struct buf records = buf_in(arena);
	backup_record_put(&records, RECORD_CONTENT,
		&(struct backup_content){content->id.uuid,
			content->kind == IMAGE_HELD || content->kind == IMAGE_DOCUMENT, bytes});
	if (content->kind == IMAGE_MESSAGE && summary->found && !summary->row.is_damaged)
		backup_record_put_row(&records,
			&(struct mutation){summary->table, summary->partition, summary->key,
				summary->row.value, summary->row.version, false});
	return buf_as_slice(&records);
}

/* Copies up to READ_GROUP contents of a batch. `prefetched` has the bytes of those that were read
 * ahead, and the others are read here. */
static struct error *copy_group(struct op *op, struct indexer *indexer,
	const struct image_content *const *batch, const struct engine_read *summaries,
	const struct slice *prefetched, size_t count)
{
	struct part_output *output = indexer->output;
	struct blob_part parts[READ_GROUP], missing[READ_GROUP];
	size_t missing_count = 0;
	for (size_t i = 0; i < count; i++) {
		parts[i] = (struct blob_part){
			.id = batch[i]->id, .length = UINT64_MAX, .bytes = prefetched[i]};
		if (!prefetched[i].len)
			missing[missing_count++] = parts[i];
	}
	if (missing_count)
		blob_read_many(output->source.stored, op, missing, missing_count);

	for (size_t i = 0, next = 0; i < count; i++) {
		if (!prefetched[i].len)
			parts[i] = missing[next++];
		struct backup_chunk chunk = {.kind = CHUNK_CONTENT, .key = batch[i]->id.uuid};
		struct slice records = SLICE_NONE;
		TRY(read_again(op, output, &parts[i]));
		if (parts[i].err)
			TRY(read_from_earlier_pack(op, indexer, &parts[i], &records));
		else
			records =
				encode_content(&op->arena, batch[i], parts[i].bytes, &summaries[i]);
		note_added(indexer, chunk.key);
		if (!records.len)
			continue;
		TRY(pack_writer_add(op, &output->writer, pack_kind_of(batch[i]), records, &chunk));
		list_chunk(indexer, &chunk);
		if (batch[i]->kind == IMAGE_SHARED && output->shared.count < SHARED_MAX)
			remember(&output->arena, &output->shared, &chunk);
	}
	return backup_keep_pace(op, &output->source, count);
}

/* Reads small messages concurrently, within the limits for reading ahead. A failure is ignored
 * here, because the ordinary read repeats the request and handles the error. */
static void prefetch_batch(struct op *op, struct blob_store *store,
	const struct image_content *const *batch, const struct engine_read *summaries, size_t count,
	uint64_t *inout_reserved, struct slice *prefetched)
{
	struct blob_part parts[AHEAD_BATCH] = {0};
	size_t indexes[AHEAD_BATCH] = {0}, wanted = 0;
	for (size_t i = 0; i < count; i++) {
		struct message_summary_columns summary;
		if (!summaries[i].found ||
			row_decode(op, &message_summary_row, summaries[i].row.value, &summary) ||
			summary.size > AHEAD_MESSAGE_MAX ||
			!ahead_reserve(inout_reserved, AHEAD_COST(summary.size)))
			continue;
		indexes[wanted] = i;
		parts[wanted++] = (struct blob_part){.id = batch[i]->id, .length = UINT64_MAX};
	}

	const size_t taken = ahead_take_requests(wanted);
	const uint64_t deadline_ns = ahead_shorten_deadline(op);
	if (taken)
		blob_read_many(store, op, parts, taken);
	op->deadline_ns = deadline_ns;
	ahead_end_requests(taken);

	const struct error *outage = NULL;
	for (size_t i = 0; i < taken; i++)
		if (!parts[i].err)
			prefetched[indexes[i]] = parts[i].bytes;
		else if (error_is_outage(parts[i].err))
			outage = parts[i].err;
	if (outage)
		ahead_report_failure(op, outage);
}

static struct error *copy_batch(struct op *op, struct indexer *indexer,
	const struct image_content *const *batch, size_t count)
{
	const struct backup_source *source = &indexer->output->source;
	struct engine *engine = mail_store_engine(source->mails);
	struct engine_read summaries[AHEAD_BATCH];
	for (size_t i = 0; i < count; i++)
		summaries[i] = (struct engine_read){&message_table, ID_SLICE(batch[i]->id),
			key_kind_row(&op->arena, MESSAGE_SUMMARY)};
	struct error *err = engine_get_many(engine, op, summaries, count, READ_NORMAL);
	if (err && err->kind != ERR_CORRUPT)
		return err;
	for (size_t i = 0; err && i < count; i++)
		summaries[i].found = false;

	struct slice prefetched[AHEAD_BATCH] = {0};
	uint64_t reserved = 0;
	if (count > READ_GROUP)
		prefetch_batch(op, source->stored, batch, summaries, count, &reserved, prefetched);
	const struct arena_mark mark = arena_mark(&op->arena);
	err = NULL;
	for (size_t at = 0; at < count && !err; at += READ_GROUP)
		err = op_release(op, mark,
			copy_group(op, indexer, batch + at, summaries + at, prefetched + at,
				MIN_OF(count - at, (size_t)READ_GROUP)));
	ahead_release(reserved);
	return err;
}

struct error *indexer_add_contents(
	struct op *op, struct indexer *indexer, const struct image_content *contents, size_t count)
{
	struct arena_mark mark = arena_mark(&op->arena);
	const struct image_content *batch[AHEAD_BATCH];
	const size_t limit = mail_store_blobs(indexer->output->source.mails)->ahead_width
				     ? AHEAD_BATCH
				     : READ_GROUP;
	size_t waiting = 0;
	for (size_t i = 0; i < count; i++) {
		const struct uuid id = contents[i].id.uuid;
		bool is_new = !has_content(indexer, id);
		for (size_t k = 0; k < waiting; k++)
			is_new &= !uuid_equal(batch[k]->id.uuid, id);
		if (is_new && reuse(indexer, id, pack_kind_of(&contents[i])))
			note_added(indexer, id);
		else if (is_new)
			batch[waiting++] = &contents[i];
		if (waiting == limit || (waiting && i + 1 == count)) {
			TRY(op_release(op, mark, copy_batch(op, indexer, batch, waiting)));
			waiting = 0;
		}
	}
	return NULL;
}

static struct error *take_row(struct op *op, void *context, const struct mutation *row)
{
	return indexer_add_row(op, context, row);
}

static struct error *take_contents(
	struct op *op, void *context, const struct image_content *contents, size_t count)
{
	struct indexer *indexer = context;
	TRY(indexer_add_contents(op, indexer, contents, count));
	return backup_keep_pace(op, &indexer->output->source, 1);
}

static struct error *find_in_chunk(struct op *op, struct backup_store *store,
	const struct backup_chunk *chunk, struct slice partition, struct mutations *out)
{
	AUTO_OP(read, "backup rows");
	struct backup_record record;
	struct slice bytes;
	TRY(op_error_copy(op, pack_read_chunk(&read, store, chunk, &bytes)));

	struct backup_records records = backup_records_of(&read, bytes);
	while (backup_record_next(&records, &record))
		if (backup_record_is_row_of(&record, &mailbox_message_table) &&
			slice_equal(record.row.partition, partition))
			mutations_put(out, &mailbox_message_table, partition,
				arena_dup(out->arena, record.row.key),
				arena_dup(out->arena, record.row.value), record.row.version);
	return op_error_copy(op, records.err);
}

static struct error *get_earlier_rows(
	struct op *op, void *context, struct slice partition, struct mutations *out)
{
	const struct indexer *indexer = context;
	struct backup_store *store = indexer->output->writer.store;
	struct chunk_list chunks = {0};
	if (indexer->earlier)
		TRY(chunks_of_entry(op, store, indexer->earlier, &chunks));
	for (size_t i = 0; i < chunks.count; i++)
		if (chunks.items[i].kind == CHUNK_ROWS)
			TRY(find_in_chunk(op, store, &chunks.items[i], partition, out));
	return NULL;
}

struct image_sink indexer_sink(struct indexer *indexer, const struct backup_entry *earlier)
{
	indexer->earlier = earlier;
	return (struct image_sink){take_row, take_contents, has_content, indexer, get_earlier_rows,
		earlier ? earlier->modseq : 0};
}

struct error *indexer_finish(
	struct op *op, struct indexer *indexer, struct backup_entry *inout_entry)
{
	struct buf packs = buf_in(&indexer->arena);
	struct hash_cursor cursor = {0};
	struct slice id;
	TRY(indexer_cut(op, indexer));
	const struct slice records = indexer->index.len ? buf_as_slice(&indexer->index) : SLICE("");
	struct backup_chunk index = {.kind = CHUNK_INDEX, .key = chunk_key_of(records)};
	TRY(pack_writer_add(op, &indexer->output->writer, PACK_METADATA, records, &index));
	count_use(indexer, &index);
	for (void *bytes; hash_map_next(&indexer->pack_use, &cursor, &id, &bytes);) {
		uint64_t pack;
		LOAD(&pack, id, 0);
		buf_u64(&packs, pack);
		buf_varint(&packs, *(const uint64_t *)bytes);
	}
	inout_entry->has_copies = true;
	inout_entry->index_key = index.key;
	inout_entry->index_pack = index.pack;
	inout_entry->index_offset = index.offset;
	inout_entry->index_length = index.length;
	inout_entry->packs = buf_as_slice(&packs);
	return NULL;
}
