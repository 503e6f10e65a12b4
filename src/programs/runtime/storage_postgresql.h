#pragma once

/* Opens the rows in PostgreSQL, and checks their health. */

#include "programs/runtime/storage.h"

/* One attempt. ERR_UNAVAILABLE and ERR_TIMEOUT may pass. */
MUST_CHECK struct error *storage_open_postgresql(
	struct op *op, const struct data_directory *data, struct storage *storage);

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
