#pragma once

/* Verifies a run of the backup, or restores it into the stores that the settings name. */

#include <jansson.h>

#include "jobs/backup/restore.h"

struct run_request {
	struct backup_store *store;
	uint32_t run; /* 0: the newest */
	unsigned jobs;
	/* Used only by restore. */
	const char *config_path;
	const char *directory; /* the data directory */
	bool keeps_uidvalidity;
};

/* These two functions add their counts to `result`, even if they fail with ERR_CORRUPT, which means
 * that something is damaged or missing. */
MUST_CHECK struct error *ctl_verify_run(
	struct op *op, const struct run_request *request, json_t *result);
MUST_CHECK struct error *ctl_restore_run(
	struct op *op, const struct run_request *request, json_t *result);
