#pragma once

/* The row store on Apache Cassandra. Each declared table is a Cassandra table of `partition blob,
 * key blob, value blob`. A row is one cell, so the newest version replaces it whole. A CAS table
 * also has its static row in `state`, and the condition columns beside it. A CAS is one conditional
 * batch. Plain writes are unlogged batches, with each row's version as its write timestamp.
 * Thread-safe. */

#include "base/setting.h"
#include "storage/engine/replicated.h"
#include "wire/cql/cql.h"

struct cassandra_options {
	struct cql_options cql; /* cql.keyspace is not used */
	const char *keyspace;
	const char *replication; /* "dc1=3, dc2=3": replicas by data centre */
	bool is_pop3_only;       /* recorded with the tables, which are refused if it differs */
	/* The record of host downtime (cassandra_absences.h); may be NULL. */
	const char *absences_file;
};

/* The cassandra.* settings. Their strings live as long as the process. */
extern const struct setting cassandra_settings[];

/* ERR_INVALID says which setting is wrong, and why. */
MUST_CHECK struct error *cassandra_read_settings(
	struct op *op, const char *datacenter, struct cassandra_options *ret_options);

/* Takes ownership of the cluster: closing the store closes it. The options' keyspace and
 * replication strings must outlive the store. */
struct replicated *cassandra_store_new(
	struct cql_cluster *cluster, const struct cassandra_options *options);

/* ---- schema (also holdfastctl schema) ---- */

/* A list of sentences, allocated in the arena. */
struct cassandra_sentences {
	struct slice *items;
	size_t count;
};

/* How the stored keyspace differs from the declared one. */
struct cassandra_differences {
	struct cassandra_sentences faults; /* something is missing, or endangers data */
	struct cassandra_sentences tuning; /* the operator's choices, with which a node can run */
};

/* ERR_INVALID: no command can correct the keyspace, because it has other data centres, or a table
 * has other columns or a newer format. The functions below refuse it too. */
MUST_CHECK struct error *cassandra_schema_compare(struct op *op, struct cql_cluster *cluster,
	const struct cassandra_options *options, struct cassandra_differences *ret_differences);

/* Like cassandra_schema_compare(), and also checks that the Cassandra user may read and write. */
MUST_CHECK struct error *cassandra_schema_check(struct op *op, struct cql_cluster *cluster,
	const struct cassandra_options *options, struct cassandra_differences *ret_differences);

/* Creates what is missing, and alters nothing. It is safe to repeat or to run on two nodes at once.
 */
MUST_CHECK struct error *cassandra_schema_create(
	struct op *op, struct cql_cluster *cluster, const struct cassandra_options *options);

/* Is called before a replication factor changes, when all tables exist. An error prevents that. */
typedef struct error *cassandra_factor_guard(
	struct op *op, struct slice current, bool has_one_copy);

/* Creates the missing tables, and alters the replication and the table options, but never shortens
 * gc_grace_seconds. ERR_INVALID: a replication factor would change by more than one. */
MUST_CHECK struct error *cassandra_schema_upgrade(struct op *op, struct cql_cluster *cluster,
	const struct cassandra_options *options, cassandra_factor_guard *guard,
	bool *ret_needs_repair);

/* Removes all rows and tombstones of the table. No node may be running. */
MUST_CHECK struct error *cassandra_truncate(struct op *op, struct cql_cluster *cluster,
	const struct cassandra_options *options, const struct table *table);

/* ---- the state of the cluster (holdfastctl health) ---- */

/* Lists problems for the operator, one sentence each: unreachable hosts, a Paxos variant other than
 * v2, periodic commit log syncing, clock skew, a repair that is due, too few replicas of
 * system_auth, and a schema that differs. */
void cassandra_health(struct op *op, struct cql_cluster *cluster,
	const struct cassandra_options *options, struct slice **ret_findings, size_t *ret_count);

/* Checks which local hosts are up or down. *ret_text is the new content for `absences_file`, or
 * NULL if the file is current. */
MUST_CHECK struct error *cassandra_observe_hosts(struct op *op, struct cql_cluster *cluster,
	const struct cassandra_options *options, const char **ret_text);
