#pragma once

/* What every engine must do: one suite, run against each. Test code only. */

#include "storage/engine/engine.h"

/* `open` returns a new, empty engine for each test. `reopen` closes an engine and opens its data
 * again; it is NULL for an engine without persistence. Returns the number of failed tests. */
int engine_contract_run(const char *name, struct engine *(*open)(void),
	struct engine *(*reopen)(struct engine *engine));
