#pragma once

/* Compares the settings with the store's record (storage/copies/store_record.h). */

#include "programs/runtime/storage.h"
#include "storage/copies/store_record.h"

/* Returns the needs that the settings meet. The first two are the content store and the key with
 * which new mail is written. */
struct store_needs store_check_provided(struct op *op, const struct storage *storage);

/* Returns ERR_INVALID, which names the setting that would provide the need. */
struct error *store_check_explain(struct op *op, struct slice need);

/* ERR_INVALID: the store is retired, or the settings would make mail unreadable. Otherwise it
 * claims the content store and updates the record. Other failures are no error, because
 * store_check_again catches up. Run it as a step (start_step.h), so that the record is read. */
MUST_CHECK struct error *store_check(struct op *op, struct storage *storage);

/* Like store_check(), but a check that cannot be made is an error. */
MUST_CHECK struct error *store_check_strictly(struct op *op, struct storage *storage);

/* Repeats the check in a running node, which must stop after ERR_INVALID. Call it from the thread
 * of content_probe(). */
MUST_CHECK struct error *store_check_again(struct op *op, struct storage *storage);

/* Replaces the record with what the settings provide, even if that leaves mail unreadable. */
MUST_CHECK struct error *store_check_accept(struct op *op, struct storage *storage);
