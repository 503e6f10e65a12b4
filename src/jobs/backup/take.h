#pragma once

/* Begins and ends a backup run. Both steps can be repeated. The run's parts are written in between:
 * see part.h. */

#include "jobs/backup/indexer.h"
#include "jobs/backup/runs.h"

struct backup_request {
	struct uuid id;
	uint32_t nodes;  /* number of nodes that can share the work */
	bool is_full;    /* the run reuses nothing from earlier runs */
	bool takes_over; /* proceed if the last run is another installation's, or is missing */
	bool only_prunes;
	uint32_t removed_run; /* the run to remove, with `only_prunes`; 0: none */
};

/* Records the run and writes its plan, or reads the plan if it exists already. *ret_is_finished is
 * true if the run already has a manifest, and *ret_run then comes from that manifest. */
MUST_CHECK struct error *backup_run_begin(struct op *op, struct backup_store *store,
	struct engine *engine, const struct backup_request *request, struct backup_run *ret_run,
	bool *ret_is_finished);

/* Reads the plan of a run, for a node that shares its work. ERR_NOT_FOUND: there is no such
 * plan. */
MUST_CHECK struct error *backup_run_read_plan(struct op *op, struct backup_store *store,
	uint32_t number, struct uuid id, struct backup_run *ret_run);

/* Writes the manifest, when all parts are done. */
MUST_CHECK struct error *backup_run_finish(
	struct op *op, struct backup_store *store, const struct backup_run *run);

/* Extends the object locks of the older packs that a finished run uses, so that they last as long
 * as those of the run's new objects. Call backup_store_read_retention() first. */
MUST_CHECK struct error *backup_run_extend_locks(struct op *op, struct backup_store *store,
	const struct backup_source *source, const struct run_manifest *manifest);
