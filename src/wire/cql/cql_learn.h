#pragma once

/* Reads the cluster's members and replication settings from the system tables, over one
 * connection. */

#include "wire/cql/cql_cluster.h"

/* A row of system.local or of system.peers_v2. Text is in the operation's arena. */
struct cql_member {
	char address[64]; /* the address for clients */
	const char *datacenter, *rack, *release_version;
	struct uuid host_id; /* nil: the row has none yet */
	struct uuid schema_version;
	const int64_t *tokens;
	size_t token_count;
};

/* Reads all members. The queried host comes first, with `fallback_address` if it advertises no
 * client address. Returns ERR_UNAVAILABLE or ERR_TIMEOUT if it does not respond. */
MUST_CHECK struct error *cql_learn_members(struct op *op, struct cql_connection *connection,
	uint16_t default_port, const char *fallback_address, uint64_t deadline_ns,
	struct cql_member **ret_members, size_t *ret_count);

/* Runs one of the client's internal queries, and returns its rows. */
MUST_CHECK struct error *cql_learn_rows(struct op *op, struct cql_connection *connection,
	const char *text, uint64_t deadline_ns, struct cql_result *ret_result);

/* Reads the replication settings of all keyspaces. If the host rejects the query, the list is
 * empty, and requests are not routed by token. */
MUST_CHECK struct error *cql_learn_keyspaces(struct op *op, struct cql_connection *connection,
	uint64_t deadline_ns, struct cql_ring_keyspace **ret_keyspaces, size_t *ret_count);
