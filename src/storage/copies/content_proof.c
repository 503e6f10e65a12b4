#include "storage/copies/content_proof.h"

#include "base/parallel.h"
#include "storage/blob/blob_by_size.h"
#include "storage/blob/blob_file.h"
#include "storage/schema/content.h"
#include "storage/schema/message.h"

#define PAGE 512

/* The tables that the proof walks. A position in the walk is an index into this array, followed by
 * the last partition that was read. */
static const struct table *const tables[] = {&message_table, &blob_ref_table};

bool content_proof_covers(const struct table *table)
{
	return table == &message_table || table == &blob_ref_table;
}

struct error *content_proof_list_blobs(struct op *op, struct engine *engine,
	struct slice *inout_position, struct blob_id **ret_ids, size_t *ret_count)
{
	struct reader position = reader_of(*inout_position);
	const uint8_t index = reader_u8(&position);
	struct slice *partitions;
	size_t count;
	if (index >= ARRAY_SIZE(tables))
		return op_fail(op, ERR_INTERNAL, "the position of a content check is invalid");
	TRY(engine_partitions(engine, op, tables[index], position.rest, PAGE, &partitions, &count));

	*ret_count = count;
	*ret_ids = ARENA_ARRAY(&op->arena, struct blob_id, count + 1);
	for (size_t i = 0; i < count; i++)
		if (!uuid_from_slice(partitions[i], &(*ret_ids)[i].uuid))
			return op_fail(op, ERR_CORRUPT, "a partition of %s has a key of %zu bytes",
				tables[index]->name, partitions[i].len);

	struct buf next = buf_in(&op->arena);
	if (count || index + 1U < ARRAY_SIZE(tables))
		buf_u8(&next, (uint8_t)(index + !count));
	if (count)
		buf_append(&next, partitions[count - 1]);
	*inout_position = buf_as_slice(&next);
	return NULL;
}

/* Does this row show that the content is still needed? Not every row does: a failed delivery and a
 * running purge leave rows without content. */
static bool row_needs_content(struct op *op, const struct engine_row *row)
{
	struct message_deletion deletion;
	struct reader key = reader_of(row->key);
	const uint8_t kind = reader_u8(&key);
	if (kind == MESSAGE_DELETION)
		return row_decode(op, &message_deletion_row, row->value, &deletion) ||
		       deletion.state == GONE_KEPT;
	return kind == MESSAGE_HOLD || kind == MESSAGE_LOCATION || kind == MESSAGE_SHARER;
}

static struct error *is_needed(
	struct op *op, struct engine *engine, struct blob_id id, bool *ret_is)
{
	const struct slice partition = key_id(&op->arena, id.uuid);
	struct engine_rows rows;
	TRY(engine_scan(engine, op, &blob_ref_table, partition, SLICE_NONE, SLICE_NONE, 1, false,
		READ_NORMAL, &rows));
	*ret_is = rows.count != 0;

	/* Three rows are enough: at most a summary and one other row precede the first row that
	 * needs the content. */
	TRY(engine_scan(engine, op, &message_table, partition, SLICE_NONE, SLICE_NONE, 3, false,
		READ_NORMAL, &rows));
	for (size_t i = 0; i < rows.count; i++)
		*ret_is |= row_needs_content(op, &rows.rows[i]);
	return NULL;
}

struct error *content_confirm_missing(
	struct op *op, struct engine *engine, struct blob_store *old, struct blob_id id)
{
	struct blob_store *files = blob_by_size_files(old);
	bool is_wanted = false;
	if (files)
		TRY(is_needed(op, engine, id, &is_wanted));
	return is_wanted ? blob_file_confirm_missing(op, files, id) : NULL;
}

/* Reads one byte, which proves that the content exists and that its encryption key is available.
 * The other bytes were compared when the content was copied. */
static struct error *read_start(struct op *op, const struct content_proof *proof, struct blob_id id)
{
	struct slice byte;
	const bool bypassed_cache = op->bypasses_cache;
	op->bypasses_cache = true;
	struct error *err = blob_read(proof->store, op, id, 0, 1, &byte);
	op->bypasses_cache = bypassed_cache;
	return err;
}

struct search {
	const struct content_proof *proof;
	const struct blob_id *ids;
	bool *is_readable;
	_Atomic bool has_outage;
};

/* Probes one blob of the page. Errors are not returned, because resolve() reads each failed blob
 * again. After an outage the rest of the page is left to resolve() too, so that not every probe
 * waits for a timeout. */
static struct error *probe_blob(struct op *op, void *context, size_t index)
{
	struct search *search = context;
	const struct blob_id id = search->ids[index];
	if (search->proof->skips_inline && blob_is_inline(id)) {
		search->is_readable[index] = true;
	} else if (!search->has_outage) {
		const struct error *err = read_start(op, search->proof, id);
		search->is_readable[index] = !err;
		if (err && error_is_outage(err))
			search->has_outage = true;
	}
	return NULL;
}

static struct error *resolve(struct op *op, const struct content_proof *proof, struct blob_id id)
{
	const char *name = uuid_text(&op->arena, id.uuid);
	if (!read_start(op, proof, id))
		return NULL;

	struct error *err = proof->copy_from_old(op, proof->context, id);
	if (!err) {
		err = read_start(op, proof, id);
		/* The content may just have been purged. The error is made temporary, so that the
		 * caller retries and finds out. */
		if (err && err->kind == ERR_NOT_FOUND)
			error_reclassify(err, ERR_UNAVAILABLE);
		return err ? op_wrap(op, err, "the new store cannot serve content %s", name) : NULL;
	}
	if (err->kind != ERR_NOT_FOUND && err->kind != ERR_CORRUPT)
		return op_wrap(op, err, "copy content %s", name);

	bool is_lost;
	TRY(is_needed(op, proof->engine, id, &is_lost));
	if (is_lost)
		proof->report_lost(proof->context,
			arena_printf(&op->arena, "content %s is %s in the old store", name,
				err->kind == ERR_CORRUPT ? "damaged" : "missing"));
	return NULL;
}

struct error *content_prove(
	struct op *op, const struct content_proof *proof, const struct blob_id *ids, size_t count)
{
	struct search search = {proof, ids, ARENA_ARRAY(&op->arena, bool, count + 1)};
	TRY((proof->is_alone ? parallel_each_wide : parallel_each)(op, count, probe_blob, &search));

	struct arena_mark mark = arena_mark(&op->arena);
	for (size_t i = 0; i < count; i++)
		if (!search.is_readable[i])
			TRY(op_release(op, mark, resolve(op, proof, ids[i])));
	return NULL;
}
