#pragma once

/* Shared by the files of this folder. */

#include "storage/engine/cassandra/cassandra.h"

enum scan_bound { SCAN_FROM = 1, SCAN_TO = 2, SCAN_BACKWARDS = 4, SCAN_VARIANTS = 8 };

/* The prepared statements of one table. Those that do not apply to its kind, CAS or plain, are
 * NULL. */
struct table_statements {
	const struct table *table;
	struct cql_statement *get;
	struct cql_statement *get_several; /* reads several rows of one partition */
	struct cql_statement *get_state;
	struct cql_statement *scan[SCAN_VARIANTS];
	struct cql_statement *put;
	struct cql_statement *remove;
	struct cql_statement *mark;   /* writes a delete marker; NULL: the table has none */
	struct cql_statement *drop;   /* deletes a whole partition */
	struct cql_statement *create; /* a CAS that requires that no static row exists */
	struct cql_statement *update; /* the CAS on the condition columns */
	struct cql_statement *remove_range;
	struct cql_statement *partitions;
	struct cql_statement *partitions_after;
};

struct cassandra {
	struct replicated store;
	struct cql_cluster *cluster;
	const char *keyspace, *replication;
	struct table_statements tables[UINT8_MAX + 1]; /* by the table's id */
};

/* In cassandra_statements.c: builds the statements from the table's declaration. */
void cassandra_make_statements(struct table_statements *out, struct cql_cluster *cluster,
	const char *keyspace, const struct table *table);

/* In cassandra_schema.c */
uint32_t cassandra_gc_grace_s(const struct table *table);

/* In cassandra_health.c */
struct error *cassandra_last_repair(struct replicated *store, struct op *op, uint64_t *ret_us);

/* In cassandra_outcome.c */
struct failure cassandra_failure(const struct cql_failure *from);
enum cql_level cassandra_level(enum level level);

/* In cassandra_cas.c and cassandra_read.c: the calls of struct replicated_ops. */
struct error *cassandra_cas(struct replicated *store, struct op *op, const struct cas *cas,
	enum level serial_level, enum level commit_level, struct failure *ret_failure,
	struct slice *ret_current);
struct error *cassandra_get(struct replicated *store, struct op *op, const struct table *table,
	struct slice partition, struct slice key, enum level level, struct failure *ret_failure,
	bool *ret_found, struct engine_row *ret_row);
struct error *cassandra_get_many(struct replicated *store, struct op *op, struct engine_read *reads,
	size_t count, enum level level, struct failure *ret_failure);
struct error *cassandra_scan(struct replicated *store, struct op *op, const struct table *table,
	struct slice partition, struct slice from, struct slice to, size_t limit, bool backwards,
	enum level level, struct failure *ret_failure, struct engine_rows *ret_rows);
struct error *cassandra_partitions(struct replicated *store, struct op *op,
	const struct table *table, struct slice after, size_t limit, enum level level,
	struct failure *ret_failure, struct slice **ret_partitions, size_t *ret_count);

/* Fills *ret_failure, and wraps the request's error with the kind that failure_outcome() gives. */
struct error *cassandra_fail(struct op *op, enum failure_request request,
	const struct cql_failure *why, struct error *err, const struct table *table,
	struct failure *ret_failure);

static inline struct cassandra *cassandra_of(struct replicated *store)
{
	return (struct cassandra *)store;
}

static inline const struct table_statements *cassandra_statements(
	struct replicated *store, const struct table *table)
{
	return &cassandra_of(store)->tables[table->id];
}
