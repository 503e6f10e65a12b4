#pragma once

/* Inside index/fts5 only. */

#include <sqlite3.h>
#include <sys/types.h>

#include "base/hash_map.h"
#include "base/sync.h"
#include "search/index/fts5/fts5.h"

/* Increment this when the tables change. */
#define FTS5_FILE_FORMAT 8

/* The size of a database page, and of the checksum at its end. */
#define FTS5_PAGE_BYTES 4096
#define FTS5_SEAL_BYTES 8
/* FTS5's leaf size. Its default of 4050 would overflow a page that has reserved bytes. */
#define FTS5_LEAF "4020"

/* A cached count of one mailbox's locations below a UID. We keep it current as we write, which is
 * enough because no other process uses the file. */
struct fts5_counted {
	uint64_t mailbox; /* the mailbox's row number; 0: nothing is cached */
	uint32_t below;
	struct index_held held;
};

/* One account's file. */
struct fts5_file {
	struct account_id account;
	struct mutex lock; /* guards the members down to `kept` */
	sqlite3 *db;       /* NULL: not open */
	ino_t inode;
	bool has_words;
	uint64_t unproved; /* candidates of whole-word searches while there was no word table */
	struct fts5_counted counted;
	sqlite3_stmt *kept[8]; /* see fts5_prepare_kept; the last used first */

	/* Guarded by fts5->lock. */
	unsigned users;
	struct fts5_file *newer, *older;
};

struct fts5 {
	struct index index;
	char *folder;
	/* The live index's folder, which has the files of fts5_mark_words(). */
	const char *main_folder;
	size_t open_files;
	uint32_t version;      /* identifies the text rules and the file format */
	struct mutex lock;     /* guards `files` and the LRU list */
	struct hash_map files; /* account -> struct fts5_file */
	struct fts5_file *newest, *oldest;
	struct fts5 *beside; /* the staging index; NULL in the staging index itself */
};

/* ---- fts5_files.c ---- */

/* Opens and locks the account's file. Sets *ret_file to NULL if there is none and `makes` is false.
 * The caller releases the file with fts5_give_back(), passing any error from its use: ERR_CORRUPT
 * deletes the file. */
MUST_CHECK struct error *fts5_take(struct op *op, struct fts5 *fts5, struct account_id account,
	bool makes, struct fts5_file **ret_file);
void fts5_give_back(struct fts5 *fts5, struct fts5_file *file, const struct error *err);

/* Closes the file and removes it. */
void fts5_throw_away(struct fts5 *fts5, struct fts5_file *file);

/* Checkpoints the staging file `by`, and renames it over `file`. */
MUST_CHECK struct error *fts5_replace(struct op *op, struct fts5 *fts5, struct fts5_file *file,
	struct fts5 *beside, struct fts5_file *by);

/* Marks the account, so that its next file gets the word table. */
MUST_CHECK struct error *fts5_mark_words(
	struct op *op, const struct fts5 *fts5, struct account_id account, bool is_wanted);

void fts5_close_all(struct fts5 *fts5);

/* ---- fts5_pages.c ---- */

/* Like sqlite3_open_v2(), with page checksums. */
int fts5_open_pages(const char *path, int flags, sqlite3 **ret_db);
/* The bytes at the end of each page that its checksum or its encryption takes. */
int fts5_reserved_bytes(void);

/* ---- fts5_statement.c ---- */

/* Converts SQLite's last error to ERR_UNAVAILABLE or ERR_CORRUPT. */
struct error *fts5_error(struct op *op, sqlite3 *db, const char *what);

/* Runs SQL that has no parameters or results. */
MUST_CHECK struct error *fts5_run(struct op *op, sqlite3 *db, const char *sql);

/* A prepared statement. Parameters are bound in order. Bound texts and blobs must stay valid until
 * the next fts5_rewind(). */
struct fts5_statement {
	bool is_kept;
	struct op *op;
	sqlite3 *db;
	sqlite3_stmt *stmt;
	int bound;
	int result; /* SQLite's result code of the first call that failed */
};

MUST_CHECK struct error *fts5_prepare(
	struct op *op, sqlite3 *db, const char *sql, struct fts5_statement *ret_statement);
/* As fts5_prepare(), but the file caches the last few statements, because preparing one takes
 * longer than most searches. The same SQL must not be in use twice at a time. */
MUST_CHECK struct error *fts5_prepare_kept(struct op *op, struct fts5_file *file, const char *sql,
	struct fts5_statement *ret_statement);
void fts5_forget_kept(struct fts5_file *file);
void fts5_finish(struct fts5_statement *statement);
#define AUTO_FTS5_STATEMENT(name) \
	__attribute__((cleanup(fts5_finish))) struct fts5_statement name = {0}

void fts5_bind_number(struct fts5_statement *statement, uint64_t number);
void fts5_bind_id(struct fts5_statement *statement, const struct uuid *id);
void fts5_bind_text(struct fts5_statement *statement, struct slice text);
void fts5_bind_blob(struct fts5_statement *statement, struct slice bytes);

/* Fetches the next row. Sets *ret_row to false after the last one. */
MUST_CHECK struct error *fts5_step(struct fts5_statement *statement, bool *ret_row);

/* Resets the statement for new parameters. */
void fts5_rewind(struct fts5_statement *statement);

/* Runs it to its end and rewinds it. */
MUST_CHECK struct error *fts5_execute(struct fts5_statement *statement);
uint64_t fts5_number(struct fts5_statement *statement, int column);
double fts5_real(struct fts5_statement *statement, int column);
/* The result is valid until the next step. */
struct slice fts5_text(struct fts5_statement *statement, int column);
MUST_CHECK struct error *fts5_id(struct fts5_statement *statement, int column, struct uuid *ret_id);

/* Runs a query for a single number, which is 0 if there is no row. */
MUST_CHECK struct error *fts5_ask(
	struct op *op, sqlite3 *db, const char *sql, uint64_t *ret_number);

/* ---- fts5.c ---- */

/* Counts a mailbox's locations below a UID that have a document. */
MUST_CHECK struct error *fts5_count_held(struct op *op, struct fts5_file *file, uint64_t mailbox,
	uint32_t below, struct index_held *ret_held);

MUST_CHECK struct error *fts5_read_coverage(struct op *op, struct fts5_file *file,
	struct mailbox_id mailbox, uint64_t *ret_number, struct index_coverage *ret_coverage);

/* ---- fts5_signatures.c ---- */

#define FTS5_SIGNATURES 3

MUST_CHECK struct error *fts5_make_signatures(struct op *op, sqlite3 *db);
MUST_CHECK struct error *fts5_prepare_signatures(
	struct op *op, sqlite3 *db, struct fts5_statement ret_statements[FTS5_SIGNATURES]);
/* Stores a document's signatures. A document whose text was truncated gets none, so it is a
 * candidate in every scan. */
MUST_CHECK struct error *fts5_add_signatures(struct op *op,
	struct fts5_statement statements[FTS5_SIGNATURES], uint64_t document,
	const struct search_texts *texts);

/* Documents that are known to match, ascending. */
struct fts5_proved {
	uint64_t *documents;
	size_t count;
};

/* Adds the candidates to found->uids, and the proved ones also to found->sure. */
MUST_CHECK struct error *fts5_scan_signatures(struct op *op, struct fts5_file *file,
	uint64_t mailbox, const struct index_query *query, const struct fts5_proved *proved,
	struct index_found *found);

/* ---- fts5_words.c ---- */

MUST_CHECK struct error *fts5_make_words(struct op *op, sqlite3 *db, bool has_attached);

/* The statement that fts5_add_words runs for each document. */
MUST_CHECK struct error *fts5_prepare_words(
	struct op *op, sqlite3 *db, struct fts5_statement *ret_statement);
MUST_CHECK struct error *fts5_add_words(struct op *op, struct fts5_statement *statement,
	uint64_t document, const struct search_texts *texts);
MUST_CHECK struct error *fts5_add_attached(
	struct op *op, sqlite3 *db, uint64_t document, struct slice folded);
/* Adds to `proved` the documents that certainly contain `word`, because a word in their body begins
 * with exactly these characters. */
MUST_CHECK struct error *fts5_prove(
	struct op *op, struct fts5_file *file, struct slice word, struct fts5_proved *proved);

/* Builds an FTS5 expression that matches any of the words in any of the fields. */
struct slice fts5_words_expression(struct arena *arena, unsigned fields, const struct slice *words,
	size_t count, bool is_beginning);

MUST_CHECK struct error *fts5_rank(struct op *op, struct fts5_file *file,
	const struct index_word_query *query, struct index_ranking *ranking);
