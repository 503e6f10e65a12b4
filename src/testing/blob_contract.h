#pragma once

/* What every blob store must do: one suite, run against each. Test code only. */

#include "storage/blob/blob.h"

/* `open` returns a new, empty store for each test, which the suite closes. Returns the number of
 * failed tests. */
int blob_contract_run(const char *name, struct blob_store *(*open)(struct op *op));
