#pragma once

/* Keeps a server whose store is missing from running with a new, blank store, which would bounce
 * all mail. */

#include "storage/engine/engine.h"

/* If the setting store_exists is on, fails with ERR_INVALID if the data directory lacks the
 * embedded store. It creates nothing. */
MUST_CHECK struct error *blank_store_check_directory(struct op *op);

/* If the setting store_exists is on, fails with ERR_INVALID if the open store is blank. */
MUST_CHECK struct error *blank_store_check(struct op *op, struct engine *engine);

/* The callback for delivery_service.confirm_refusal. It fails with ERR_UNAVAILABLE while the store
 * is blank, so that mail is deferred instead of refused. */
MUST_CHECK struct error *blank_store_confirm_refusal(struct op *op, struct engine *engine);

/* Returns a health finding if mail was deferred because the store is still blank, or NULL. */
const char *blank_store_finding(struct op *op, struct engine *engine);
