#pragma once

/* Opens the rows in PostgreSQL, and renews UIDVALIDITY after a failover that may have lost commits.
 */

#include "programs/runtime/storage.h"

/* One attempt. ERR_UNAVAILABLE and ERR_TIMEOUT may pass. */
MUST_CHECK struct error *storage_open_postgresql(
	struct op *op, const struct data_directory *data, struct storage *storage);

/* Before the node serves. It does nothing unless the database asks for it. */
MUST_CHECK struct error *storage_renew_after_failover(
	struct op *op, struct storage *storage, bool (*is_told_to_stop)(void));

/* Calls `hold` if the database was adopted, unless a node has done so since. */
MUST_CHECK struct error *storage_hold_restored_queue(struct op *op, const struct storage *storage,
	struct error *(*hold)(struct op *op, void *context), void *context);

/* For the health probe. True if a write would be confirmed. */
bool storage_probe_postgresql(struct storage *storage);

/* Health findings, or NULL. */
const char *storage_find_postgresql_outage(struct arena *arena);
const char *storage_find_standby_fault(
	struct arena *arena, const struct storage *storage, uint64_t patience_ns);

/* The replication mode and its risk, as one sentence. NULL with another engine. */
const char *storage_durability(const struct storage *storage);

bool storage_postgresql_is_in_reach(const struct storage *storage);

/* The database is not the node's own. Closing then restores the term from before this start, or the
 * right database would look like a former primary. */
void storage_disown_postgresql(struct storage *storage);

/* After the engine is closed. */
void storage_close_postgresql(struct storage *storage);
