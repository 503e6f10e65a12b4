#pragma once

/* A survey compares the runs at the backup's destination with those that the store has recorded.
 * Only a recorded run counts as the store's own. The installation id is not enough, because a
 * snapshot of the server has the same id. Releases before feature level 3 recorded no runs, so the
 * first survey accepts all runs of the same installation. */

#include "jobs/backup/runs.h"
#include "storage/schema/backup.h"
#include "storage/schema/clone_state.h"

#define BACKUP_CONFLICT_MARKERS "runs/note-"

struct backup_survey {
	struct run_list runs, own;
	/* The record of the disk that is now at the destination. Several disks may take turns at
	 * one path. */
	struct backup_state state;
	struct backup_disks {
		struct backup_state *items; /* the record that was written last comes first */
		size_t count;
	} disks; /* the records of all disks used at this destination */
	/* Why nothing may be written or pruned, and what to do about it. NULL if writing and
	 * pruning are allowed. */
	const char *refusal;
	uint64_t version; /* the row version of the stored state */

	/* The members below concern copies of the store; see docs/design/copies.md. `later_run` is
	 * a run of this installation that this store has not recorded. Each pointer is NULL if it
	 * does not apply. */
	struct clone_state clone_state;
	const struct run_name *later_run;
	/* The health finding if a clone has left a conflict marker on one of our runs. */
	const char *conflict;
	const char *stops_pruning; /* why the clone state or a conflict marker stops pruning */
	/* The destination has the backup of the store that this one was copied or restored from. A
	 * take-over would continue that backup. */
	bool awaits_take_over;
	/* `later_run` began after every recorded run, so this store may have been rolled back. It
	 * is false if `later_run` only overlapped an unfinished run. */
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

/* Checks that the store's record of the destination can be read. It does not access the
 * destination, so any error comes from the store. */
MUST_CHECK struct error *backup_survey_check_record(struct op *op, struct engine *engine);

/* Stores survey->state. Its list of runs becomes survey->own, plus the run `begun` unless that is
 * nil. Only the backup task may call this function. */
MUST_CHECK struct error *backup_survey_save(
	struct op *op, struct engine *engine, struct backup_survey *survey, struct uuid begun);

/* Records the run that the installation was restored from. A take-over adopts this run and those
 * before it, and leaves later ones to the operator. */
MUST_CHECK struct error *backup_record_restored(
	struct op *op, struct engine *engine, struct uuid run);

/* If the survey has a `later_run`, records that in the clone state, and leaves a conflict marker at
 * the destination for the store that wrote that run. */
MUST_CHECK struct error *backup_survey_mark_conflict(struct op *op, struct backup_store *store,
	struct engine *engine, const struct backup_survey *survey);

/* Call this before a run. If the destination is unused or is being taken over, the function records
 * that this store may write there even if it is a copy. */
MUST_CHECK struct error *backup_survey_claim(
	struct op *op, struct engine *engine, const struct backup_survey *survey, bool takes_over);
