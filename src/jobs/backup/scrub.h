#pragma once

/* Verifies old packs by reading them back. A run verifies some packs before it reuses them, so that
 * it can at once copy the mail of a damaged pack again. */

#include "base/hash_map.h"
#include "jobs/backup/pack.h"
#include "jobs/backup/runs.h"

/* The last result of `holdfastctl backup verify` for a run. The command works without a server, so
 * it stores the result at the destination. */
struct run_verdict {
	uint64_t at_us; /* when the run was verified; 0: there is no result */
	bool is_damaged;
};

MUST_CHECK struct error *run_verdict_put(
	struct op *op, struct backup_store *store, const struct backup_run *run, bool is_damaged);
MUST_CHECK struct error *run_verdict_get(struct op *op, struct backup_store *store, uint32_t number,
	struct uuid id, struct run_verdict *ret_verdict);

/* Chooses the `packs_to_read` of the run that follows `base`: every pack with a wrong size, and the
 * part of the others that is due for verification. It reorders the packs of `base`. */
MUST_CHECK struct error *scrub_choose_packs(struct op *op, struct backup_store *store,
	struct run_manifest *base, struct slice *ret_ids);

/* Counts the run's packs that the bucket lists in an archive class. */
MUST_CHECK struct error *scrub_count_archived(struct op *op, struct backup_store *store,
	const struct run_manifest *manifest, uint64_t *ret_count);

/* Returns the time at which a sample of packs last showed damage, or 0 if every pack of the run has
 * been read since then. `before_us` is the result for the previous run. */
uint64_t scrub_unverified_since_us(const struct run_manifest *manifest, uint64_t before_us);

/* Visits those chunks of the entry that are in `packs` (id -> struct backup_pack), in the pack and
 * in its copy. */
MUST_CHECK struct error *scrub_entry(struct op *op, struct backup_store *store,
	const struct backup_entry *entry, const struct hash_map *packs,
	struct chunk_visitor visitor);

/* Returns the earliest time at which one of the run's packs was last read back, or else written.
 * Returns 0 if the run still uses a pack from its oldest source run that has never been read
 * back. */
uint64_t scrub_read_in_full_us(const struct run_manifest *manifest);
