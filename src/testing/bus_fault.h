#pragma once

/* Wraps a bus, and drops, duplicates or reorders published notifications. A seed makes the faults
 * repeatable. Test code only. */

#include "storage/bus/bus.h"

/* Rates per thousand notifications. */
struct bus_faults {
	unsigned lost;
	unsigned doubled;
	unsigned held_back;
};

/* Takes ownership of `inner`, and closes it when it is closed. */
struct bus *bus_fault_new(struct bus *inner, uint64_t seed, const struct bus_faults *faults);
