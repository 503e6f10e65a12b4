#pragma once

/* Works out from Cassandra's repair history when the whole keyspace was last repaired. One run may
 * cover only some tables, token ranges or replicas, so the runs are added up. Pure. */

#include "base/buf.h"
#include "wire/cql/cql.h"

/* A successful row of system_distributed.parent_repair_history; collections as on the wire. */
struct repair_run {
	int64_t finished_ms;
	struct slice tables;  /* set<text> */
	struct slice ranges;  /* set<text>, each "(left,right]" */
	struct slice options; /* map<text, text> */
};

/* Returns the latest time since which runs have covered every token of every table on all replicas;
 * 0 if they never have. `only_datacenter` is the data centre that has all replicas, or NULL if
 * there are several. A run that cannot be parsed covers nothing. */
int64_t repairs_complete_since(struct arena *arena, const struct repair_run *runs, size_t count,
	const char *only_datacenter);

/* Like repairs_complete_since(), but only for the tables that need regular repair. Tables whose
 * rows expire do not: if such a row is missing on a replica or returns after a delete, a step is
 * merely repeated. account_log does need repair although its rows expire, because mailboxes are
 * rebuilt from it. */
int64_t repairs_needed_since(struct arena *arena, const struct repair_run *runs, size_t count,
	const char *only_datacenter);
