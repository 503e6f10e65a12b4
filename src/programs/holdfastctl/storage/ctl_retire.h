#pragma once

/* Takes a store out of service, and returns it to service. */

#include "jobs/backup/runs.h"
#include "programs/holdfastctl/ctl_command.h"
#include "storage/copies/store_record.h"

/* Loads the settings, and returns the data directory that they or the command line name. */
MUST_CHECK struct error *ctl_load_settings(
	struct op *op, const char *config_path, const char *directory, const char **ret_directory);

bool ctl_server_is_running(struct op *op, const char *directory);

/* Stops the server cleanly, so that it finishes what it is sending and writes what it has buffered.
 */
MUST_CHECK struct error *ctl_stop_server(struct ctl *ctl, const char *directory);

MUST_CHECK struct error *ctl_run_is_final(
	struct op *op, struct backup_store *store, const struct backup_run *run, bool *ret_is);

int ctl_final_run(struct ctl *ctl);
int ctl_revive_store(struct ctl *ctl);
