#pragma once

/* Builds one entry of a backup run, which is an account or the server's tables. It cuts its rows
 * into chunks, copies its content, and lists all of them in an index. A chunk that the entry had in
 * the last run is reused. */

#include "jobs/backup/pack.h"
#include "base/hash_map.h"
#include "mail/image/image.h"

/* The stores that a backup run reads from. */
struct backup_source {
	struct mail_store *mails;
	struct blob_store *stored; /* the content as stored, still compressed and encrypted */
	/* Paces the run, and may sleep. If it returns false, the run stops with ERR_CANCELLED. */
	bool (*pace)(void *context, size_t rows);
	void *pace_context;
	struct account_id only; /* if not nil, copy only what a restore of this account needs */
};

MUST_CHECK struct error *backup_keep_pace(
	struct op *op, const struct backup_source *source, size_t rows);

/* The output state that all entries of one part of a run share. */
struct part_output {
	struct backup_source source;
	struct pack_writer writer;
	struct arena arena;
	struct hash_map outdated; /* the ids of the packs that this run replaces */
	struct hash_map shared;   /* shared content that this part has written -> its chunk */
	uint64_t waited_ns;       /* time spent waiting for the server's stores in this segment */
};

/* Pauses before a read is repeated. Returns false if the current segment has already waited for the
 * maximum time. */
bool part_output_wait(struct part_output *output);

struct indexer {
	struct part_output *output;
	struct arena arena;
	struct buf known;      /* an array of struct known_chunk, sorted by key */
	struct hash_map added; /* the ids of added content that is not in `known` */
	/* Like `known`, but for the chunks that indexer_leave_out() excludes. */
	struct buf elsewhere;
	struct hash_map pack_use; /* pack id -> uint64_t, the bytes that the entry uses */
	struct buf index, rows, partition;
	size_t partition_start; /* the offset in `rows` at which the current partition starts */
	const struct backup_entry *earlier; /* the earlier entry given to indexer_sink() */
	const char **problems;
	size_t problem_count;
};

void indexer_init(struct indexer *indexer, struct part_output *output);
void indexer_done(struct indexer *indexer);

/* Begins the entry again. What has been written for it is reused, not copied a second time. */
void indexer_restart(struct op *op, struct indexer *indexer);

/* Makes the chunks of an earlier entry reusable. If that entry's index is damaged, no chunk is
 * reused. */
MUST_CHECK struct error *indexer_reuse(
	struct op *op, struct indexer *indexer, const struct backup_entry *earlier);

/* Leaves the chunks of `other`, an entry of the same run, out of the index that is being built. */
MUST_CHECK struct error *indexer_leave_out(
	struct op *op, struct indexer *indexer, const struct backup_entry *other);

/* The rows of a partition must be added together. */
MUST_CHECK struct error *indexer_add_row(
	struct op *op, struct indexer *indexer, const struct mutation *row);

/* Ends the current chunk of rows. */
MUST_CHECK struct error *indexer_cut(struct op *op, struct indexer *indexer);

/* Adds these blobs to the entry, each only once. Content that is missing, damaged or persistently
 * unreadable is recorded as a problem. */
MUST_CHECK struct error *indexer_add_contents(
	struct op *op, struct indexer *indexer, const struct image_content *contents, size_t count);

/* Returns the sink for account_image_read(). `earlier` is the account's entry in the last run, or
 * NULL. */
struct image_sink indexer_sink(struct indexer *indexer, const struct backup_entry *earlier);

void indexer_add_problem(struct indexer *indexer, const char *text);

/* Writes the index, and sets the entry's `index_` fields and `packs`. `packs` borrows from the
 * indexer. */
MUST_CHECK struct error *indexer_finish(
	struct op *op, struct indexer *indexer, struct backup_entry *inout_entry);
