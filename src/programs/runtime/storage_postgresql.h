#pragma once

/* Opens the rows in PostgreSQL, and checks their health. */

#include "programs/runtime/storage.h"

/* Makes one attempt to open the database. After ERR_UNAVAILABLE or ERR_TIMEOUT, a later attempt may
 * succeed. */
MUST_CHECK struct error *storage_open_postgresql(
	struct op *op, const struct data_directory *data, struct storage *storage);

/* For the health probe. True if a write would be confirmed. */
bool storage_probe_postgresql(struct storage *storage);

/* These two functions return a health finding, or NULL. */
const char *storage_find_postgresql_outage(struct arena *arena);
const char *storage_find_standby_fault(
	struct arena *arena, const struct storage *storage, uint64_t patience_ns);

/* The replication mode and its risk, as one sentence. NULL with another engine. */
const char *storage_durability(const struct storage *storage);

bool storage_postgresql_is_in_reach(const struct storage *storage);

/* Call this if the database turns out to be the wrong one. Closing then restores the term from
 * before this start, so that the right database does not look like a former primary. */
void storage_disown_postgresql(struct storage *storage);

/* Call this after the engine is closed. */
void storage_close_postgresql(struct storage *storage);
