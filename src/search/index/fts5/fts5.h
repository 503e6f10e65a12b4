#pragma once

/* A search index in SQLite, with one file for each account. It has signatures (Bloom filters) of
 * the folded text, and an FTS5 table for words. A file that is missing, damaged or built under
 * other text rules is recreated empty. */

#include "search/index/index.h"

/* The subfolder in which an index is rebuilt. */
#define FTS5_STAGING_FOLDER "beside"

struct fts5_options {
	const char *folder; /* created if missing; copied */
	size_t open_files;  /* limit on open files; only idle ones are closed */
	uint32_t rules;     /* search_texts_rules() */
	bool has_words;     /* supports word queries, after index_want_words() */
	bool has_attached;  /* index attachments too; requires has_words */
};

MUST_CHECK struct error *fts5_open(
	struct op *op, const struct fts5_options *options, struct index **ret_index);

/* Returns the path of an account's file, in the arena. */
const char *fts5_path(struct arena *arena, const char *folder, struct account_id account);
