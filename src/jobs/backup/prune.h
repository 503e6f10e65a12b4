#pragma once

/* Removes the runs that the retention rule does not keep, and what only they need. */

#include "jobs/backup/indexer.h"
#include "jobs/backup/survey.h"

struct prune_request {
	bool applies_rule;       /* backup.keep_*, to the own runs that can be read */
	uint32_t removed_run;    /* goes too, whoever wrote it; 0: none */
	bool removes_unfinished; /* the objects of a run after the last; none may be under way */
};

struct prune_report {
	uint64_t runs, objects; /* removed */
	/* Each is NULL, or says what stays and why. */
	const char *refused, *unreadable, *foreign;
	const char *advice; /* for health, if runs stay longer than the rule says; or NULL */
};

/* The survey must have no refusal. Objects of runs that are later than the survey's are not touched
 * without `removes_unfinished`, so it is safe even on a node that has stalled and lost its task. It
 * can be interrupted and repeated, and it writes nothing. */
MUST_CHECK struct error *backup_prune(struct op *op, struct backup_store *store,
	const struct backup_source *source, const struct backup_survey *survey,
	struct prune_request request, struct prune_report *ret_report);
