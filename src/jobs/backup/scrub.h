#pragma once

/* Reads old packs back. A run reads some before it reuses them, so it can copy the mail of a
 * damaged one again at once. */

#include "base/hash_map.h"
#include "jobs/backup/pack.h"
#include "jobs/backup/runs.h"

/* What `holdfastctl backup verify` has last found in a run. It needs no server, so it leaves this
 * at the destination. */
struct run_verdict {
	uint64_t at_us; /* 0: there is none */
	bool is_damaged;
};

MUST_CHECK struct error *run_verdict_put(
	struct op *op, struct backup_store *store, const struct backup_run *run, bool is_damaged);
MUST_CHECK struct error *run_verdict_get(struct op *op, struct backup_store *store, uint32_t number,
	struct uuid id, struct run_verdict *ret_verdict);

/* The `packs_to_read` of the run that follows `base`: those with a wrong size, and its share of
 * the others. It reorders the packs of `base`. */
MUST_CHECK struct error *scrub_choose_packs(struct op *op, struct backup_store *store,
	struct run_manifest *base, struct slice *ret_ids);

/* Counts the run's packs that the bucket lists in an archive class. */
MUST_CHECK struct error *scrub_count_archived(struct op *op, struct backup_store *store,
	const struct run_manifest *manifest, uint64_t *ret_count);

/* Returns the time at which a sample last had damage, or 0 if every pack of the run has been read
 * since then. `before_us` is the result for the previous run. */
uint64_t scrub_unverified_since_us(const struct run_manifest *manifest, uint64_t before_us);

/* Visits those chunks of the entry that are in `packs` (id -> struct backup_pack), in the pack and
 * in its copy. */
MUST_CHECK struct error *scrub_entry(struct op *op, struct backup_store *store,
	const struct backup_entry *entry, const struct hash_map *packs,
	struct chunk_visitor visitor);

/* All that the run has from before this time has been read since. 0: there is no such time. */
uint64_t scrub_read_in_full_us(const struct run_manifest *manifest);
