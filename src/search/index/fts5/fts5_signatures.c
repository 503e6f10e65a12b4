/* Stores each document's signatures, and scans those of a mailbox. */

#include <stdlib.h>

#include "base/sort.h"
#include "format/search/signature.h"
#include "search/index/fts5/fts5_private.h"

/* Each group of fields has its own table of signatures, so that a search of the subject reads
 * little. */
static const struct {
	const char *table;
	unsigned fields;
} parts[FTS5_SIGNATURES] = {
	{"signature_envelope", INDEX_ALL_FIELDS & ~(1U << TEXT_OTHER_FIELDS | 1U << TEXT_BODY)},
	{"signature_other", 1U << TEXT_OTHER_FIELDS},
	{"signature_body", 1U << TEXT_BODY},
};

struct error *fts5_make_signatures(struct op *op, sqlite3 *db)
{
	for (size_t i = 0; i < FTS5_SIGNATURES; i++)
		TRY(fts5_run(op, db,
			arena_printf(&op->arena,
				"CREATE TABLE %s(id INTEGER PRIMARY KEY, bits BLOB)",
				parts[i].table)));
	return NULL;
}

struct error *fts5_prepare_signatures(
	struct op *op, sqlite3 *db, struct fts5_statement ret_statements[FTS5_SIGNATURES])
{
	for (size_t i = 0; i < FTS5_SIGNATURES; i++)
		TRY(fts5_prepare(op, db,
			arena_printf(&op->arena, "INSERT INTO %s VALUES(?, ?)", parts[i].table),
			&ret_statements[i]));
	return NULL;
}

struct error *fts5_add_signatures(struct op *op, struct fts5_statement statements[FTS5_SIGNATURES],
	uint64_t document, const struct search_texts *texts)
{
	struct arena_mark mark = arena_mark(&op->arena);
	for (size_t i = 0; i < FTS5_SIGNATURES && texts->is_whole; i++) {
		fts5_bind_number(&statements[i], document);
		fts5_bind_blob(&statements[i], signature_make(&op->arena, texts, parts[i].fields));
		TRY(fts5_execute(&statements[i]));
	}
	arena_release(&op->arena, mark);
	return NULL;
}

/* Reading pages is most of a scan's cost, so a signature is read only until it rules the needle
 * out. Of a value that is larger than a page, SQLite keeps about this much in the row, and the rest
 * in overflow pages. */
#define IN_ROW_BYTES 480
#define OVERFLOW_BYTES (size_t)(FTS5_PAGE_BYTES - fts5_reserved_bytes() - 4)

struct scan {
	struct op *op;
	sqlite3 *db;
	unsigned fields;
	struct signature_needle needles[TEXT_FIELD_COUNT];
	sqlite3_blob *blobs[FTS5_SIGNATURES];
};

static void scan_done(struct scan *scan)
{
	for (size_t i = 0; i < FTS5_SIGNATURES; i++)
		sqlite3_blob_close(scan->blobs[i]);
}

/* Moves scan->blobs[part] to the document. *ret_size is 0 if that has no signature. */
static struct error *seek_signature(
	struct scan *scan, size_t part, uint64_t document, size_t *ret_size)
{
	sqlite3_blob **blob = &scan->blobs[part];
	const sqlite3_int64 row = (sqlite3_int64)document;
	const int result = *blob ? sqlite3_blob_reopen(*blob, row)
				 : sqlite3_blob_open(scan->db, "main", parts[part].table, "bits",
					   row, 0, blob);
	*ret_size = result == SQLITE_OK ? (size_t)sqlite3_blob_bytes(*blob) : 0;
	if (result == SQLITE_OK)
		return NULL;
	if (result != SQLITE_ERROR)
		return fts5_error(scan->op, scan->db, parts[part].table);

	/* A missing row leaves the handle unusable. */
	sqlite3_blob_close(*blob);
	*blob = NULL;
	return NULL;
}

static struct error *check_part(
	struct scan *scan, size_t part, uint64_t document, bool *ret_may_have)
{
	unsigned fields = parts[part].fields & scan->fields;
	size_t size = 0;
	if (fields)
		TRY(seek_signature(scan, part, document, &size));

	char bytes[FTS5_PAGE_BYTES];
	for (size_t at = 0; fields && at < size;) {
		const size_t length = MIN_OF(size - at, at ? OVERFLOW_BYTES : IN_ROW_BYTES);
		if (sqlite3_blob_read(scan->blobs[part], bytes, (int)length, (int)at) != SQLITE_OK)
			return fts5_error(scan->op, scan->db, parts[part].table);
		for (int field = 0; field < TEXT_FIELD_COUNT; field++)
			if (fields & 1U << field && !signature_may_have(slice_of(bytes, length), at,
							    size, &scan->needles[field]))
				fields &= ~(1U << field);
		at += length;
	}
	*ret_may_have = fields != 0;
	return NULL;
}

struct error *fts5_scan_signatures(struct op *op, struct fts5_file *file, uint64_t mailbox,
	const struct index_query *query, const struct fts5_proved *proved,
	struct index_found *found)
{
	__attribute__((cleanup(scan_done))) struct scan scan = {op, file->db, query->fields};
	for (enum text_field field = 0; field < TEXT_FIELD_COUNT; field++)
		signature_needle_make(field, query->needle, &scan.needles[field]);

	AUTO_FTS5_STATEMENT(statement);
	TRY(fts5_prepare_kept(op, file,
		"SELECT uid, document FROM place WHERE mailbox = ? AND uid BETWEEN ? AND ?"
		" ORDER BY uid",
		&statement));
	fts5_bind_number(&statement, mailbox);
	fts5_bind_number(&statement, query->only);
	fts5_bind_number(&statement, query->only ? query->only : UINT32_MAX);

	for (;;) {
		bool row;
		TRY(fts5_step(&statement, &row));
		if (!row)
			return NULL;

		const uint32_t uid = (uint32_t)fts5_number(&statement, 0);
		const uint64_t document = fts5_number(&statement, 1);
		const bool is_sure =
			proved->count && bsearch(&document, proved->documents, proved->count,
						 sizeof(document), sort_by_u64);
		bool is_candidate = is_sure;
		for (size_t part = 0; part < FTS5_SIGNATURES && !is_candidate; part++)
			TRY(check_part(&scan, part, document, &is_candidate));
		if (is_sure)
			*ARENA_PUSH(&op->arena, found->sure, found->sure_count) = uid;
		if (is_candidate)
			*ARENA_PUSH(&op->arena, found->uids, found->count) = uid;
	}
}
