#pragma once

/* Keeps a store that is missing from passing for a new one, which would bounce all mail. */

#include "storage/engine/engine.h"

/* With store_exists, ERR_INVALID if the data directory lacks the embedded store. It creates
 * nothing. */
MUST_CHECK struct error *blank_store_check_directory(struct op *op);

/* With store_exists, ERR_INVALID if the open store is blank. */
MUST_CHECK struct error *blank_store_check(struct op *op, struct engine *engine);

/* For delivery_service.confirm_refusal. ERR_UNAVAILABLE while the store is blank. */
MUST_CHECK struct error *blank_store_confirm_refusal(struct op *op, struct engine *engine);

/* The health finding if mail was deferred for that reason and the store is still blank, or NULL. */
const char *blank_store_finding(struct op *op, struct engine *engine);
