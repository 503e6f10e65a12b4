/* The records of what IMAP imports and exports have copied, in the `imported` table. A remote
 * mailbox's id is a hash of the host, the user, the mailbox's name and the destination folder, so a
 * later run derives the same id. One partition of the account lists these mailboxes. Each mailbox
 * has a further partition, with a row for each message under its remote UIDVALIDITY and UID.
 * Imports and exports treat a damaged message row as absent. */

#include "base/clock.h"
#include "base/digest.h"
#include "jobs/migrate/imap/import_private.h"
#include "storage/engine/rows.h"

struct uuid record_id(const struct import_request *request, bool is_export, struct slice raw)
{
	AUTO_OP(op, "import");
	struct buf text = buf_in(&op.arena);
	struct buf host = buf_in(&op.arena);
	uint8_t digest[SHA256_SIZE];
	struct uuid id;
	for (size_t i = 0; i < request->host.len; i++)
		buf_append_char(&host, ascii_lower(AT(request->host, i)));
	buf_slice(&text, buf_as_slice(&host));
	buf_slice(&text, request->act_as.len ? request->act_as : request->user);
	buf_slice(&text, raw);
	buf_slice(&text, request->into);
	if (is_export && request->into.len)
		buf_u8(&text, is_export);
	sha256_of(buf_as_slice(&text), digest);
	memcpy(id.bytes, digest, sizeof(id.bytes));
	return id;
}

static struct error *write_all(struct op *op, struct mail_store *store, struct mutations *list)
{
	return engine_write(mail_store_engine(store), op, list->items, list->count, DURABLE);
}

/* ---- Source mailboxes ---- */

struct error *record_find_source(struct op *op, struct mail_store *store, struct account_id account,
	struct uuid id, bool *ret_found, struct imported_source *ret_source)
{
	return rows_get(mail_store_engine(store), op, &imported_table,
		key_imported(&op->arena, account, (struct uuid){0}),
		key_id_row(&op->arena, IMPORTED_SOURCE, id), &imported_source_row, ret_found,
		ret_source);
}

struct error *record_put_source(struct op *op, struct mail_store *store, struct account_id account,
	struct uuid id, const struct imported_source *source)
{
	/* A new mailbox's record starts with an empty set of applied rights. */
	struct imported_source row = *source, before = {.has_rights = true};
	if (!row.has_rights) {
		TRY(record_find_source(op, store, account, id, &(bool){false}, &before));
		row.has_rights = before.has_rights;
		row.rights = before.rights;
	}

	struct mutations list = {.arena = &op->arena};
	mutations_put(&list, &imported_table, key_imported(&op->arena, account, (struct uuid){0}),
		key_id_row(&op->arena, IMPORTED_SOURCE, id),
		row_encode_in(&op->arena, &imported_source_row, &row), clock_realtime_us());
	return write_all(op, store, &list);
}

/* ---- Messages ---- */

struct slice record_idempotency_key(
	struct arena *arena, struct account_id account, struct uuid id, const struct record *record)
{
	struct buf text = buf_in(arena);
	uint8_t *key = arena_alloc(arena, SHA256_SIZE);
	buf_slice(&text, SLICE("import-imap"));
	buf_append(&text, ID_SLICE(account));
	buf_append(&text, uuid_as_slice(&id));
	buf_u32(&text, record->source_uidvalidity);
	buf_u32(&text, record->source_uid);
	buf_append(&text, record->message.sha256);
	sha256_of(buf_as_slice(&text), key);
	return slice_of(key, SHA256_SIZE);
}

struct error *record_find(struct op *op, struct mail_store *store, struct account_id account,
	struct uuid id, uint32_t uidvalidity, uint32_t uid, bool *ret_found,
	struct imported_message *ret_message)
{
	return rows_get_unless_damaged(mail_store_engine(store), op, &imported_table,
		key_imported(&op->arena, account, id),
		key_imported_message(&op->arena, uidvalidity, uid), &imported_message_row,
		ret_found, ret_message);
}

struct error *record_put(struct op *op, struct mail_store *store, struct account_id account,
	struct uuid id, const struct record *records, size_t count)
{
	struct slice partition = key_imported(&op->arena, account, id);
	struct mutations list = {.arena = &op->arena};
	for (size_t i = 0; i < count; i++)
		mutations_put(&list, &imported_table, partition,
			key_imported_message(
				&op->arena, records[i].source_uidvalidity, records[i].source_uid),
			row_encode_in(&op->arena, &imported_message_row, &records[i].message),
			clock_realtime_us());
	return write_all(op, store, &list);
}

struct error *record_remove(struct op *op, struct mail_store *store, struct account_id account,
	struct uuid id, const struct record *record)
{
	struct mutations list = {.arena = &op->arena};
	mutations_delete(&list, &imported_table, key_imported(&op->arena, account, id),
		key_imported_message(&op->arena, record->source_uidvalidity, record->source_uid),
		clock_realtime_us());
	return write_all(op, store, &list);
}

static struct error *read_record(
	struct op *op, const struct engine_row *row, struct record *ret_record)
{
	struct reader reader = reader_of(slice_from(row->key, 1));
	ret_record->source_uidvalidity = reader_u32(&reader);
	ret_record->source_uid = reader_u32(&reader);
	if (!reader_is_complete(&reader))
		return op_fail(
			op, ERR_CORRUPT, "a row of imported has a key of %zu bytes", row->key.len);
	return row_decode(op, &imported_message_row, row->value, &ret_record->message);
}

/* Reads the rows after the key `after`. */
static struct error *read_page(struct op *op, struct mail_store *store, struct slice partition,
	struct slice after, size_t limit, struct engine_rows *ret_rows)
{
	/* A key followed by NUL is the smallest key after it. */
	struct buf from = buf_in(&op->arena);
	if (after.len) {
		buf_append(&from, after);
		buf_u8(&from, 0);
	}
	return engine_scan(mail_store_engine(store), op, &imported_table, partition,
		buf_as_slice(&from), SLICE_NONE, limit, false, READ_NORMAL, ret_rows);
}

struct record_walk {
	record_visitor visit;
	void *context;
};

static struct error *visit_page(struct op *op, void *context, struct engine_rows page)
{
	const struct record_walk *walk = context;
	for (size_t i = 0; i < page.count; i++) {
		struct record record;
		struct error *err = read_record(op, &page.rows[i], &record);
		if (engine_skip_damaged(op, &imported_table, err))
			continue;
		TRY(err);
		TRY(walk->visit(op, walk->context, &record));
	}
	return NULL;
}

struct error *record_each(struct op *op, struct mail_store *store, struct account_id account,
	struct uuid id, record_visitor visit, void *context)
{
	return rows_each_page(mail_store_engine(store), op, &imported_table,
		key_imported(&op->arena, account, id), visit_page,
		&(struct record_walk){visit, context});
}

/* ---- Listing ---- */

struct error *record_sources(struct op *op, struct mail_store *store, struct account_id account,
	struct record_source **ret_sources, size_t *ret_count)
{
	struct engine_rows rows;
	TRY(read_page(op, store, key_imported(&op->arena, account, (struct uuid){0}), SLICE_NONE,
		SIZE_MAX, &rows));
	*ret_sources = ARENA_ARRAY(&op->arena, struct record_source, rows.count + 1);
	*ret_count = rows.count;
	for (size_t i = 0; i < rows.count; i++) {
		struct record_source *one = &(*ret_sources)[i];
		if (!uuid_from_slice(slice_from(rows.rows[i].key, 1), &one->id))
			return op_fail(op, ERR_CORRUPT, "a row of imported has a key of %zu bytes",
				rows.rows[i].key.len);
		struct error *err =
			row_decode(op, &imported_source_row, rows.rows[i].value, &one->source);
		if (engine_skip_damaged(op, &imported_table, err))
			one->source = (struct imported_source){0};
		else
			TRY(err);
	}
	return NULL;
}

struct error *import_earlier_name(struct op *op, struct mail_store *store,
	struct account_id account, const struct import_request *request, struct slice wanted,
	struct slice *ret_name)
{
	struct record_source *sources;
	size_t count;
	*ret_name = SLICE_NONE;
	TRY(record_sources(op, store, account, &sources, &count));
	for (size_t i = 0; i < count && !slice_equal(*ret_name, wanted); i++) {
		const struct imported_source *one = &sources[i].source;
		const struct import_request same = {
			.host = request->host, .user = one->user, .into = request->into};
		/* Only the record's id reveals `into`. The id hashes the mailbox's encoded name,
		 * and the row has the decoded name, so the comparison relies on ASCII names. */
		if (one->user.len &&
			uuid_equal(sources[i].id, record_id(&same, false, one->mailbox)) &&
			(!ret_name->len || slice_equal_nocase(one->user, wanted)))
			*ret_name = one->user;
	}
	return NULL;
}

struct error *import_has_used_name(struct op *op, struct mail_store *store,
	struct account_id account, struct slice name, bool *ret_has)
{
	struct record_source *sources;
	size_t count;
	*ret_has = false;
	TRY(record_sources(op, store, account, &sources, &count));
	for (size_t i = 0; i < count && name.len; i++)
		*ret_has |= slice_equal_nocase(sources[i].source.user, name);
	return NULL;
}

struct forgetting {
	struct mail_store *store;
	struct account_id account;
	struct uuid id;
};

static struct error *release_key(struct op *op, void *context, const struct record *record)
{
	const struct forgetting *forgetting = context;
	struct arena_mark mark = arena_mark(&op->arena);
	TRY(mailbox_release_idempotency_key(op, forgetting->store, forgetting->account,
		record_idempotency_key(&op->arena, forgetting->account, forgetting->id, record)));
	arena_release(&op->arena, mark);
	return NULL;
}

struct error *import_forget(
	struct op *op, struct mail_store *store, struct account_id account, bool has_gone)
{
	struct record_source *sources;
	size_t count;
	TRY(record_sources(op, store, account, &sources, &count));
	for (size_t i = 0; i < count; i++) {
		struct uuid id = sources[i].id;
		struct forgetting forgetting = {store, account, id};
		if (!has_gone)
			TRY(record_each(op, store, account, id, release_key, &forgetting));
		TRY(rows_clear(mail_store_engine(store), op, &imported_table,
			key_imported(&op->arena, account, id)));
	}
	return rows_clear(mail_store_engine(store), op, &imported_table,
		key_imported(&op->arena, account, (struct uuid){0}));
}

static void fill_record(const struct imported_source *source, struct uuid id,
	const struct record *from, struct arena *arena, struct import_record *to)
{
	struct buf cursor = buf_in(arena);
	*to = (struct import_record){.host = source->host,
		.user = source->user,
		.mailbox = source->mailbox,
		.source_uidvalidity = from->source_uidvalidity,
		.source_uid = from->source_uid,
		.target.uuid = from->message.mailbox_id,
		.uidvalidity = from->message.uidvalidity,
		.uid = from->message.uid,
		.sha256 = from->message.sha256,
		.size = from->message.size,
		.flags = from->message.flags,
		.received_us = from->message.received_us};
	buf_append(&cursor, uuid_as_slice(&id));
	buf_u32(&cursor, from->source_uidvalidity);
	buf_u32(&cursor, from->source_uid);
	to->cursor = buf_as_slice(&cursor);
}

struct error *import_records(struct op *op, struct mail_store *store, struct account_id account,
	struct slice after, size_t limit, struct import_record **ret_records, size_t *ret_count)
{
	struct record_source *sources;
	size_t source_count;
	struct slice first = slice_range(after, 0, sizeof(struct uuid));
	struct slice behind = slice_from(after, sizeof(struct uuid));
	size_t count = 0;
	*ret_records = ARENA_ARRAY(&op->arena, struct import_record, limit + 1);
	TRY(record_sources(op, store, account, &sources, &source_count));
	for (size_t i = 0; i < source_count && count < limit; i++) {
		struct engine_rows rows;
		struct uuid id = sources[i].id;
		struct slice key = uuid_as_slice(&id);
		struct buf from = buf_in(&op->arena);
		if (slice_compare(key, first) < 0)
			continue;
		if (slice_equal(key, first) && behind.len) {
			buf_u8(&from, IMPORTED_MESSAGE);
			buf_append(&from, behind);
		}
		TRY(read_page(op, store, key_imported(&op->arena, account, id), buf_as_slice(&from),
			limit - count, &rows));
		for (size_t n = 0; n < rows.count; n++) {
			struct record record;
			TRY(read_record(op, &rows.rows[n], &record));
			fill_record(&sources[i].source, id, &record, &op->arena,
				&(*ret_records)[count++]);
		}
	}
	*ret_count = count;
	return NULL;
}
