#pragma once

/* What every bus must do: one suite, run against each. Test code only. */

#include "storage/bus/bus.h"

/* `renew` resets the bus for each test. `open` returns another node on it, not yet started. A node
 * has at most `prefetch` unfinished notifications per work group. Returns the number of failed
 * tests. */
int bus_contract_run(
	const char *name, void (*renew)(void), struct bus *(*open)(void), size_t prefetch);
