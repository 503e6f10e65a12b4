#pragma once

/* Checks the replication of system_auth. Cassandra keeps one copy of each role by default, and
 * refuses every request of a role whose copy is down. Pure. */

#include "wire/cql/cql.h"

/* Returns the number for `key` in a keyspace's replication map as on the wire, or 0. */
uint32_t replication_factor_in(struct slice map, const char *key);

/* Returns a finding with the statement that corrects it, or NULL. `stored` is the keyspace's
 * replication map as on the wire, and `ours` is cassandra.replication. */
const char *auth_replication_finding(struct arena *arena, struct slice stored, const char *ours,
	const struct cql_host *hosts, size_t count);
