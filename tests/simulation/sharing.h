#pragma once

/* Clients that append, expunge and purge a few equal bodies over weeks, while the nodes collect
 * garbage by clocks that are hours apart. Each node is the home of one account. */

#include "simulation/clients.h"

/* `run_with_faults` runs the started fibers with faults and crashes, and `heal` ends those. */
void sharing_run(struct sim_world *w, void (*run_with_faults)(struct sim_world *w),
	void (*heal)(struct sim_world *w));
