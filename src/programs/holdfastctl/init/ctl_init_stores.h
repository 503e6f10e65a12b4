#pragma once

/* Sets up and tests the stores that the file of `init --stores` names. */

#include "programs/holdfastctl/init/ctl_init_config.h"
#include "programs/holdfastctl/storage/ctl_offline.h"

/* Reads the file into plan->store_settings. Its errors name the file's own lines. */
MUST_CHECK struct error *init_read_stores(struct op *op, struct init_plan *plan);

/* With the new configuration loaded: creates the schema unless it exists, opens the storage, and
 * makes a request to each store. */
MUST_CHECK struct error *init_open_stores(
	struct op *op, const struct init_plan *plan, struct offline *offline);
