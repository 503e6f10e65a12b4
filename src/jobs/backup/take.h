#pragma once

/* The beginning and the end of a run. Both can be repeated. Its parts come in between: part.h. */

#include "jobs/backup/indexer.h"
#include "jobs/backup/runs.h"

struct backup_request {
	struct uuid id;
	uint32_t nodes;  /* number of nodes that can share the work */
	bool is_full;    /* it reuses nothing */
	bool takes_over; /* the last run may be another installation's, or have gone */
	bool only_prunes;
	uint32_t removed_run; /* with `only_prunes`; 0: none */
};

/* Records the run and writes its plan, or reads it if it is there. *ret_is_finished: the run has
 * its manifest, and that is what *ret_run is from. */
MUST_CHECK struct error *backup_run_begin(struct op *op, struct backup_store *store,
	struct engine *engine, const struct backup_request *request, struct backup_run *ret_run,
	bool *ret_is_finished);

/* For a node that helps. ERR_NOT_FOUND. */
MUST_CHECK struct error *backup_run_read_plan(struct op *op, struct backup_store *store,
	uint32_t number, struct uuid id, struct backup_run *ret_run);

/* Writes the manifest, when all parts are done. */
MUST_CHECK struct error *backup_run_finish(
	struct op *op, struct backup_store *store, const struct backup_run *run);

/* Locks the older packs of a finished run for as long as its own objects. */
MUST_CHECK struct error *backup_run_extend_locks(struct op *op, struct backup_store *store,
	const struct backup_source *source, const struct run_manifest *manifest);
