#pragma once

/* Opens the stores for a copy to another engine (jobs/copy). The process has the target's settings,
 * and reads a running source through its control socket. */

#include "programs/holdfastctl/ctl_command.h"

/* Runs the commands `store copy` and `store switch`. */
int ctl_copy_store(struct ctl *ctl);

/* Runs the command `schema import`, which leaves its source unchanged. */
MUST_CHECK struct error *ctl_import_store(struct ctl *ctl);
