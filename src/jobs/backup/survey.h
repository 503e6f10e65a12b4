#pragma once

/* Compares the destination with the installation's record of its runs. Only recorded runs are its
 * own: a snapshot of the server has the same installation id. Below feature level 3, nodes may
 * write runs without recording them, so nothing is recorded and each survey adopts the destination.
 */

#include "jobs/backup/runs.h"
#include "storage/schema/backup.h"

struct backup_survey {
	struct run_list runs, own;
	struct backup_state state;
	/* Why nothing may be written or pruned, and what to do about it. NULL: it may. */
	const char *refusal;
	uint64_t version; /* of the stored state */
};

/* With `takes_over` there is no refusal. It writes nothing. */
MUST_CHECK struct error *backup_survey(struct op *op, struct backup_store *store,
	struct engine *engine, bool takes_over, struct backup_survey *ret_survey);

/* The same, but a refusal is ERR_INVALID. */
MUST_CHECK struct error *backup_survey_to_write(struct op *op, struct backup_store *store,
	struct engine *engine, bool takes_over, struct backup_survey *ret_survey);

/* Reads only the installation's record, so an error is never the destination's. */
MUST_CHECK struct error *backup_survey_check_record(struct op *op, struct engine *engine);

/* Stores the state. The own runs become those of the survey and, unless it is nil, `begun`. Only
 * the backup task may call it. */
MUST_CHECK struct error *backup_survey_save(
	struct op *op, struct engine *engine, struct backup_survey *survey, struct uuid begun);

/* A take-over adopts this run and those before it, and leaves later ones to the operator. */
MUST_CHECK struct error *backup_record_restored(
	struct op *op, struct engine *engine, struct uuid run);

/* After the first call, every survey refuses unless it takes over, and with `shares_bucket` no
 * content is removed from S3. The second ends both. */
MUST_CHECK struct error *backup_record_imported(
	struct op *op, struct engine *engine, bool shares_bucket);
MUST_CHECK struct error *backup_end_import(struct op *op, struct engine *engine);
