#pragma once

/* Compares the destination with the installation's record of its runs. Only recorded runs count as
 * its own, because a snapshot of the server has the same installation id. Releases before feature
 * level 3 recorded no runs, so the first survey adopts their destination. */

#include "jobs/backup/runs.h"
#include "storage/schema/backup.h"
#include "storage/schema/clone_state.h"

#define BACKUP_CONFLICT_MARKERS "runs/note-"

struct backup_survey {
	struct run_list runs, own;
	struct backup_state state; /* the record for the disk that is now at the destination */
	struct backup_disks {
		struct backup_state *items; /* the record that was written last comes first */
		size_t count;
	} disks; /* the records of all disks used at this destination */
	/* Why nothing may be written or pruned, and what to do about it. NULL if writing and
	 * pruning are allowed. */
	const char *refusal;
	uint64_t version; /* the row version of the stored state */

	/* See docs/design/copies.md. Each pointer below is NULL if it does not apply. */
	struct clone_state clone_state;
	const struct run_name *later_run;
	const char *conflict;      /* the finding about a clone's conflict marker */
	const char *stops_pruning; /* why the clone state or a conflict marker stops pruning */
	/* The destination has the original's backup, which a take-over would continue. */
	bool awaits_take_over;
	/* The later run began after every recorded run. One that only overlaps an unfinished run is
	 * no evidence of a rollback. */
	bool later_run_suggests_rollback;
};

/* Compares the destination with the recorded runs, and writes nothing. With `takes_over`, no
 * refusal is set. */
MUST_CHECK struct error *backup_survey(struct op *op, struct backup_store *store,
	struct engine *engine, bool takes_over, struct backup_survey *ret_survey);

/* Like backup_survey(), but fails with ERR_INVALID if the survey has a refusal. */
MUST_CHECK struct error *backup_survey_to_write(struct op *op, struct backup_store *store,
	struct engine *engine, bool takes_over, struct backup_survey *ret_survey);

/* Like backup_survey(), but opens the configured destination itself. */
MUST_CHECK struct error *backup_survey_destination(
	struct op *op, struct engine *engine, struct backup_survey *ret_survey);

/* Reads only the installation's record, so an error is never the destination's. */
MUST_CHECK struct error *backup_survey_check_record(struct op *op, struct engine *engine);

/* Stores the state. The installation's runs are recorded as those that the survey found to be its
 * own, plus `begun` unless that is nil. Only the backup task may call it. */
MUST_CHECK struct error *backup_survey_save(
	struct op *op, struct engine *engine, struct backup_survey *survey, struct uuid begun);

/* Records the run that the installation was restored from. A take-over adopts this run and those
 * before it, and leaves later ones to the operator. */
MUST_CHECK struct error *backup_record_restored(
	struct op *op, struct engine *engine, struct uuid run);

/* Records a later run as known, and leaves a conflict marker for the store that wrote it. */
MUST_CHECK struct error *backup_survey_mark_conflict(struct op *op, struct backup_store *store,
	struct engine *engine, const struct backup_survey *survey);

/* Called before a run. If this store is a copy, a destination that is empty or taken over becomes
 * its own. */
MUST_CHECK struct error *backup_survey_claim(
	struct op *op, struct engine *engine, const struct backup_survey *survey, bool takes_over);
