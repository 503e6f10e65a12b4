#pragma once

/* The execution of one request: its attempts on the hosts of its query plan, and the outcome.
 * Attempts run in sequence, or two at a time with speculation. Only the calling thread uses an
 * execution. */

#include "wire/cql/cql_cluster.h"

/* A speculative attempt goes to a second host while the first attempt is still in flight. */
#define CQL_ATTEMPTS_AT_ONCE 2

struct cql_attempt {
	bool is_active;
	struct cql_node *node;
	struct cql_call call;
	struct cql_prepared **prepared; /* one reference per statement; NULL for plain text */
	uint64_t deadline_ns;
};

struct cql_execution {
	struct op *op;
	struct cql_cluster *cluster;
	struct cql_waiter *waiter;
	const struct cql_request *request;
	struct cql_result *result;
	struct cql_failure failure;
	struct error *err; /* of the last attempt that failed */
	bool is_over;

	struct cql_node *plan[CQL_PLAN_MAX];
	size_t planned, next;
	struct cql_attempt attempts[CQL_ATTEMPTS_AT_ONCE];
	uint64_t speculate_at_ns; /* UINT64_MAX: no further speculation */
	bool is_idempotent;
	bool is_uncertain;   /* an attempt was sent, and may have been executed */
	bool met_bound;      /* a host had reached max_requests_per_host */
	unsigned unprepared; /* number of UNPREPARED responses */
	unsigned unavailable;
};

/* Builds the query plan and sends the first attempt. With `hold`, the request is only queued, and
 * the caller must call cql_execution_flush(). */
void cql_execution_begin(struct cql_execution *execution, bool hold);

/* Handles responses and timeouts. Returns the time by which it must be called again. */
uint64_t cql_execution_advance(struct cql_execution *execution, uint64_t now_ns);

/* Sends the requests that were queued with `hold`. */
void cql_execution_flush(struct cql_execution *execution);
