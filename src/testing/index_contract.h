#pragma once

/* What every index must do: one suite, run against each. Test code only. */

#include "search/index/index.h"

/* `open` returns a new, empty index for each test, which the suite closes. Returns the number of
 * failed tests. */
int index_contract_run(const char *name, struct index *(*open)(struct op *op));
