#include "storage/engine/cassandra/cassandra_private.h"

/* Maps Cassandra's error codes (native protocol v5, section 9) to ours. */

static enum failure_code code_of(const struct cql_failure *from)
{
	switch (from->code) {
	case CQL_UNAVAILABLE:
		return FAILURE_UNAVAILABLE;
	case CQL_OVERLOADED:
		return FAILURE_OVERLOADED;
	case CQL_BOOTSTRAPPING:
		return FAILURE_BOOTSTRAPPING;
	case CQL_READ_TIMEOUT:
		return FAILURE_READ_TIMEOUT;
	case CQL_READ_FAILURE:
		/* Too many tombstones count as a rejection, because neither a retry nor another
		 * consistency level helps. */
		return from->has_too_many_tombstones ? FAILURE_REJECTED : FAILURE_READ_FAILURE;
	case CQL_WRITE_TIMEOUT:
		return FAILURE_WRITE_TIMEOUT;
	case CQL_WRITE_FAILURE:
	case CQL_CDC_WRITE_FAILURE:
		return FAILURE_WRITE_FAILURE;
	case CQL_CAS_WRITE_UNKNOWN:
		return FAILURE_CAS_UNKNOWN;
	case CQL_SERVER_ERROR:
	case CQL_TRUNCATE_ERROR:
		return FAILURE_SERVER_ERROR;
	case CQL_CLIENT_TIMEOUT:
		return from->may_have_been_sent ? FAILURE_CLIENT_TIMEOUT : FAILURE_NO_HOST;
	case CQL_CONNECTION_LOST:
	case CQL_NO_HOST:
		return from->may_have_been_sent ? FAILURE_CONNECTION_LOST : FAILURE_NO_HOST;
	case CQL_AUTH_UNAVAILABLE:
		return FAILURE_NO_HOST;
	case CQL_CLIENT_BUSY:
		return FAILURE_BUSY;
	case CQL_PROTOCOL_ERROR:
		/* If the response cannot be parsed, the request may still have been executed. */
		return from->may_have_been_sent ? FAILURE_SERVER_ERROR : FAILURE_REJECTED;
	case CQL_BAD_CREDENTIALS:
	case CQL_FUNCTION_FAILURE:
	case CQL_SYNTAX_ERROR:
	case CQL_UNAUTHORIZED:
	case CQL_INVALID:
	case CQL_CONFIG_ERROR:
	case CQL_ALREADY_EXISTS:
	case CQL_UNPREPARED:
		return FAILURE_REJECTED;
	}
	/* An unknown code from a newer server: assume that the request may have been executed. */
	return FAILURE_SERVER_ERROR;
}

static enum failure_write write_of(enum cql_write_type type)
{
	switch (type) {
	case CQL_WRITE_NONE:
		return FAILURE_WRITE_NONE;
	case CQL_WRITE_SIMPLE:
		return FAILURE_WRITE_SIMPLE;
	case CQL_WRITE_BATCH:
		return FAILURE_WRITE_BATCH;
	case CQL_WRITE_UNLOGGED_BATCH:
		return FAILURE_WRITE_UNLOGGED_BATCH;
	case CQL_WRITE_COUNTER:
		return FAILURE_WRITE_COUNTER;
	case CQL_WRITE_BATCH_LOG:
		return FAILURE_WRITE_BATCH_LOG;
	case CQL_WRITE_CAS:
		return FAILURE_WRITE_CAS;
	case CQL_WRITE_VIEW:
		return FAILURE_WRITE_VIEW;
	case CQL_WRITE_CDC:
		return FAILURE_WRITE_CDC;
	case CQL_WRITE_UNKNOWN:
		return FAILURE_WRITE_UNKNOWN;
	}
	return FAILURE_WRITE_UNKNOWN;
}

static const enum cql_level wire_levels[LEVEL_COUNT] = {
	[LEVEL_ANY] = CQL_ANY,
	[LEVEL_ONE] = CQL_ONE,
	[LEVEL_TWO] = CQL_TWO,
	[LEVEL_THREE] = CQL_THREE,
	[LEVEL_QUORUM] = CQL_QUORUM,
	[LEVEL_ALL] = CQL_ALL,
	[LEVEL_LOCAL_QUORUM] = CQL_LOCAL_QUORUM,
	[LEVEL_EACH_QUORUM] = CQL_EACH_QUORUM,
	[LEVEL_SERIAL] = CQL_SERIAL,
	[LEVEL_LOCAL_SERIAL] = CQL_LOCAL_SERIAL,
	[LEVEL_LOCAL_ONE] = CQL_LOCAL_ONE,
};

enum cql_level cassandra_level(enum level level)
{
	return wire_levels[level];
}

static enum level level_of(enum cql_level wire)
{
	for (enum level level = LEVEL_ANY; level < LEVEL_COUNT; level++)
		if (wire_levels[level] == wire)
			return level;
	return LEVEL_NONE;
}

struct failure cassandra_failure(const struct cql_failure *from)
{
	struct failure failure = {.code = code_of(from), .write = write_of(from->write_type)};
	if (from->code == CQL_UNAVAILABLE)
		failure.level = level_of(from->level);
	/* The last host's error says nothing about earlier attempts on other hosts. */
	failure.tried_before = from->attempts > 1 && from->is_uncertain;
	return failure;
}

struct error *cassandra_fail(struct op *op, enum failure_request request,
	const struct cql_failure *why, struct error *err, const struct table *table,
	struct failure *ret_failure)
{
	*ret_failure = cassandra_failure(why);
	err->kind = failure_outcome(request, ret_failure);
	if (why->code == CQL_READ_FAILURE && why->has_too_many_tombstones)
		err = op_wrap(op, err,
			"the read crosses more deleted rows than tombstone_failure_threshold "
			"allows");
	return op_wrap(op, err, "Cassandra, table %s, host %s", table->name,
		why->host[0] ? why->host : "none");
}
