#pragma once

/* One part of a run. Part 0 has the tables, the accounts are divided among parts 1 to
 * `account_parts` by their ids, and the last part has the queue and the repositories again.
 *
 * A part writes numbered segments, each after the packs that it names, and continues from the last
 * one at the destination. Two nodes that work on one part waste time, but do no harm: only one can
 * create the next segment. */

#include "jobs/backup/indexer.h"

struct backup_part;
struct run_manifest;

/* Borrows the store and the run. */
struct backup_part *backup_part_new(const struct backup_source *source, struct backup_store *store,
	const struct backup_run *run, uint32_t number);
void backup_part_free(struct backup_part *part);

/* Writes the next segment. After an error, the part must be freed. */
MUST_CHECK struct error *backup_part_step(
	struct op *op, struct backup_part *part, bool *ret_is_done);

/* Returns the totals of the part's work so far. They are also valid during a step. */
struct backup_totals backup_part_totals(const struct backup_part *part);

MUST_CHECK struct error *backup_part_segments(struct op *op, struct backup_store *store,
	const struct backup_run *run, uint32_t number, struct backup_names *ret_names);

/* Reads the progress from the part's last segment, or zeroes it if there is no segment. *ret_count
 * is the number of segments; `ret_count` may be NULL. */
MUST_CHECK struct error *backup_part_progress(struct op *op, struct backup_store *store,
	const struct backup_run *run, uint32_t number, struct backup_progress *ret_progress,
	size_t *ret_count);

/* Did the run copy the tables and list all accounts? */
bool backup_parts_cover_server(struct arena *arena, const struct run_manifest *manifest);
