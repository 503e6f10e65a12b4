#pragma once

/* Removes the runs that the retention rule does not keep, and what only they need. */

#include "jobs/backup/indexer.h"
#include "jobs/backup/survey.h"

struct prune_request {
	bool applies_rule;    /* apply backup.keep_* to this installation's readable runs */
	uint32_t removed_run; /* a run to remove too, of any installation; 0: none */
	/* Also remove the objects of an unfinished run that follows the last finished one. No run
	 * may be in progress then. */
	bool removes_unfinished;
};

struct prune_report {
	uint64_t runs, objects; /* the numbers removed */
	/* Each is NULL, or a text that says what was not removed and why. */
	const char *refused, *unreadable, *foreign;
	const char *advice; /* for a health finding, if runs outlast the rule; or NULL */
};

/* Prunes the destination. `survey->refusal` must be NULL. Without `removes_unfinished`, the call
 * does not touch objects of runs that are later than those in the survey, so it is safe even on a
 * node that has stalled and lost its task. It can be interrupted and repeated, and it writes
 * nothing. */
MUST_CHECK struct error *backup_prune(struct op *op, struct backup_store *store,
	const struct backup_source *source, const struct backup_survey *survey,
	struct prune_request request, struct prune_report *ret_report);
