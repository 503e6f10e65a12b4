#include "storage/engine/rocksdb/rocksdb_changes.h"

#include <pthread.h>
#include <stdlib.h>

#include "base/log.h"
#include "storage/engine/rocksdb/rocksdb_private.h"
#include "storage/schema/content.h"

/* The change log uses the keys of table id 160. The key that is only that byte stores the log's id
 * and round, and every longer key is an entry. */
#define HEADER "\xa0"
#define FIRST_ENTRY "\xa0\x00"
#define END "\xa1"

uint64_t change_log_max;

struct change_log {
	rocksdb_t *db;
	rocksdb_readoptions_t *read;
	pthread_rwlock_t lock; /* shared by writes; exclusive to change `id` or `round` */
	struct uuid id;
	uint64_t round;
	_Atomic uint64_t length;
};

/* Writes the batch, and destroys it. */
static struct error *commit(
	struct op *op, struct change_log *log, rocksdb_writebatch_t *batch, bool syncs)
{
	char *status = NULL;
	rocksdb_writeoptions_t *options = rocksdb_writeoptions_create();
	rocksdb_writeoptions_set_sync(options, syncs);
	rocksdb_write(log->db, options, batch, &status);
	rocksdb_writeoptions_destroy(options);
	rocksdb_writebatch_destroy(batch);
	return rocksdb_status(op, status, true, "write the change log");
}

static struct error *get(
	struct op *op, struct change_log *log, struct slice key, struct slice *ret_value)
{
	char *status = NULL;
	size_t len;
	char *value = rocksdb_get(log->db, log->read, key.ptr, key.len, &len, &status);
	*ret_value = value ? arena_dup(&op->arena, slice_of(value, len)) : SLICE_NONE;
	rocksdb_free(value);
	return rocksdb_status(op, status, false, "read the change log");
}

static rocksdb_iterator_t *begin_entries(struct change_log *log)
{
	rocksdb_iterator_t *entries = rocksdb_create_iterator(log->db, log->read);
	rocksdb_iter_seek(entries, FIRST_ENTRY, 2);
	return entries;
}

static struct error *end_entries(struct op *op, rocksdb_iterator_t *entries)
{
	char *status = NULL;
	rocksdb_iter_get_error(entries, &status);
	rocksdb_iter_destroy(entries);
	return rocksdb_status(op, status, false, "read the change log");
}

static struct error *load(struct op *op, struct change_log *log)
{
	struct slice stored;
	TRY(get(op, log, SLICE(HEADER), &stored));
	struct reader header = reader_of(stored);
	if (!uuid_from_slice(reader_bytes(&header, sizeof(log->id)), &log->id))
		return NULL;
	log->round = reader_u64(&header);

	rocksdb_iterator_t *entries = begin_entries(log);
	for (; rocksdb_iter_valid(entries); rocksdb_iter_next(entries))
		log->length++;
	return end_entries(op, entries);
}

static struct error *give_up(struct op *op, struct change_log *log, const char *reason)
{
	log_warn(op, "store-copy-ended", FIELD_TEXT("reason", reason));
	return change_log_reset(op, log, (struct uuid){0});
}

struct error *change_log_open(struct op *op, rocksdb_t *db, struct change_log **ret_log)
{
	struct change_log *log = *ret_log = HEAP_NEW(struct change_log);
	*log = (struct change_log){.db = db,
		.read = rocksdb_readoptions_create(),
		.lock = PTHREAD_RWLOCK_WRITER_NONRECURSIVE_INITIALIZER_NP};
	rocksdb_readoptions_set_iterate_upper_bound(log->read, END, 1);
	const struct error *err = load(op, log);
	return err ? give_up(op, log, err->message) : NULL;
}

void change_log_close(struct change_log *log)
{
	if (!log)
		return;
	rocksdb_readoptions_destroy(log->read);
	pthread_rwlock_destroy(&log->lock);
	free(log);
}

struct change_log_state change_log_state(struct change_log *log)
{
	pthread_rwlock_rdlock(&log->lock);
	const struct change_log_state state = {log->id, log->round, log->length};
	pthread_rwlock_unlock(&log->lock);
	return state;
}

static rocksdb_writebatch_t *header_batch(struct op *op, struct uuid id, uint64_t round)
{
	rocksdb_writebatch_t *batch = rocksdb_writebatch_create();
	struct buf header = buf_in(&op->arena);
	buf_append(&header, uuid_as_slice(&id));
	buf_u64(&header, round);
	rocksdb_writebatch_put(batch, HEADER, 1, header.ptr, header.len);
	return batch;
}

struct error *change_log_reset(struct op *op, struct change_log *log, struct uuid id)
{
	rocksdb_writebatch_t *batch = header_batch(op, id, 0);
	rocksdb_writebatch_delete_range(batch, FIRST_ENTRY, 2, END, 1);

	pthread_rwlock_wrlock(&log->lock);
	struct error *err = commit(op, log, batch, true);
	if (!err) {
		log->id = id;
		log->length = log->round = 0;
	}
	pthread_rwlock_unlock(&log->lock);
	return err;
}

struct error *change_log_sync(
	struct op *op, struct change_log *log, struct uuid id, uint64_t *inout_round)
{
	pthread_rwlock_wrlock(&log->lock);
	struct error *err = uuid_equal(id, log->id) && *inout_round <= log->round
				    ? commit(op, log, header_batch(op, id, ++log->round), true)
				    : op_fail(op, ERR_CONFLICT,
					      "the server no longer logs changes for this copy; "
					      "repeat the command to begin again");
	*inout_round = log->round;
	pthread_rwlock_unlock(&log->lock);
	return err;
}

/* ---- Adding entries ---- */

void change_log_enter(struct change_log *log)
{
	pthread_rwlock_rdlock(&log->lock);
}

void change_log_leave(struct op *op, struct change_log *log, bool is_disk_low)
{
	const bool must_end =
		!uuid_is_nil(log->id) && (is_disk_low || log->length > change_log_max);
	pthread_rwlock_unlock(&log->lock);
	if (!must_end)
		return;

	/* A failure here does not affect the caller's write, and the next write tries again. */
	const struct error *err = give_up(op, log,
		is_disk_low ? "the disk is nearly full" : "rocksdb.change_log_max is exceeded");
	if (err)
		log_warn(op, "store-copy-ended", FIELD_TEXT("reason", err->message));
}

void change_log_add(struct op *op, struct change_log *log, rocksdb_writebatch_t *batch,
	const struct mutation *mutations, size_t count)
{
	if (uuid_is_nil(log->id))
		return;

	const struct uuid write = uuid_v7();
	struct buf entry = buf_in(&op->arena);
	for (size_t i = 0; i < count; i++) {
		const struct mutation *row = &mutations[i];
		entry.len = 0;
		buf_append(&entry, SLICE(HEADER));
		buf_append(&entry, uuid_as_slice(&write));
		buf_u32(&entry, (uint32_t)i);

		buf_u8(&entry, row->is_delete);
		buf_u64(&entry, row->version);
		buf_append(&entry, rocksdb_key(&op->arena, row->table, row->partition, row->key));
		rocksdb_writebatch_put(batch, entry.ptr, CHANGE_NAME_SIZE,
			SPAN(entry, CHANGE_NAME_SIZE, 0), entry.len - CHANGE_NAME_SIZE);
	}
	log->length += count;
}

/* The commit that refers to the content comes later, and makes the entry durable. */
struct error *change_log_add_content(struct op *op, struct change_log *log, struct uuid content)
{
	if (!log || uuid_is_nil(change_log_state(log).id))
		return NULL;

	rocksdb_writebatch_t *batch = rocksdb_writebatch_create();
	change_log_enter(log);
	change_log_add(op, log, batch,
		&(struct mutation){.table = &blob_table, .partition = uuid_as_slice(&content)}, 1);
	struct error *err = commit(op, log, batch, false);
	change_log_leave(op, log, false);
	return error_reclassify(err, ERR_UNCERTAIN);
}

/* ---- Taking entries ---- */

static bool decode(struct arena *arena, rocksdb_iterator_t *entry, struct logged_change *ret_change)
{
	struct slice name, stored;
	name.ptr = rocksdb_iter_key(entry, &name.len);
	stored.ptr = rocksdb_iter_value(entry, &stored.len);
	ret_change->name = arena_dup(arena, name);

	struct reader value = reader_of(arena_dup(arena, stored));
	struct mutation *row = &ret_change->row;
	uint8_t table_id;
	row->is_delete = reader_u8(&value);
	row->version = reader_u64(&value);
	if (value.failed || !rocksdb_key_parts(value.rest, &table_id, &row->partition, &row->key))
		return false;
	row->table = table_by_id(table_id);
	return row->table && name.len == CHANGE_NAME_SIZE;
}

struct error *change_log_read(struct op *op, struct change_log *log, size_t limit,
	struct logged_change **ret_changes, size_t *ret_count)
{
	bool is_sound = true;
	*ret_changes = ARENA_ARRAY(&op->arena, struct logged_change, limit);
	*ret_count = 0;

	rocksdb_iterator_t *entries = begin_entries(log);
	for (; is_sound && *ret_count < limit && rocksdb_iter_valid(entries);
		rocksdb_iter_next(entries))
		is_sound = decode(&op->arena, entries, &(*ret_changes)[(*ret_count)++]);
	TRY(end_entries(op, entries));
	return is_sound ? NULL
			: op_fail(op, ERR_CORRUPT,
				  "the change log is damaged; run `holdfastctl store cancel`");
}

struct error *change_log_remove(struct op *op, struct change_log *log, struct slice names)
{
	rocksdb_writebatch_t *batch = rocksdb_writebatch_create();
	struct error *err = NULL;
	uint64_t count = 0;
	for (; !err && names.len >= CHANGE_NAME_SIZE && AT(names, 0) == HEADER[0];
		names = slice_from(names, CHANGE_NAME_SIZE)) {
		struct slice value;
		err = get(op, log, slice_of(names.ptr, CHANGE_NAME_SIZE), &value);
		count += value.len != 0;
		rocksdb_writebatch_delete(batch, names.ptr, CHANGE_NAME_SIZE);
	}
	TRY(commit(op, log, batch, false));

	pthread_rwlock_wrlock(&log->lock);
	log->length = log->length > count ? log->length - count : 0;
	pthread_rwlock_unlock(&log->lock);
	return err;
}
