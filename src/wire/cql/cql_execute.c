/* Executes one caller's requests concurrently, and waits for their results. */

#include "base/clock.h"
#include "base/metric.h"
#include "wire/cql/cql_attempt.h"

METRIC_COUNTER(requests_made, "cassandra_requests_total", "Requests to Cassandra, without retries");
METRIC_COUNTER(requests_failed, "cassandra_failures_total",
	"Requests to Cassandra that failed after all attempts");
METRIC_HISTOGRAM(request_time, "cassandra_request_seconds",
	"Latency of a request to Cassandra, including retries and the wait for its turn");

/* Returns why the request cannot be encoded, or NULL if it can. */
static const char *find_fault(const struct cql_request *request)
{
	if (!request->count || request->count > UINT16_MAX)
		return "it has no statements, or too many";
	if (request->batch == CQL_NO_BATCH && request->count != 1)
		return "several statements require a batch";
	for (size_t i = 0; i < request->count; i++) {
		const struct cql_bound *bound = &request->statements[i];
		if (!bound->statement && !bound->text)
			return "a statement without a text";
		if (bound->value_count > UINT16_MAX)
			return "a statement with too many values";
	}
	return NULL;
}

static void refuse(struct cql_execution *execution, enum cql_error_code code, enum error_kind kind,
	const char *why)
{
	execution->failure.code = code;
	execution->err = op_fail(execution->op, kind, "cassandra: %s", why);
	execution->is_over = true;
}

static void begin(struct cql_execution *execution, bool hold)
{
	const char *fault = find_fault(execution->request);
	if (fault)
		refuse(execution, CQL_INVALID, ERR_INVALID, fault);
	else
		cql_execution_begin(execution, hold);
}

/* One caller's requests. At most `limit` are in flight at a time. */
struct request_group {
	struct cql_execution *executions;
	size_t count, begun, first; /* all executions before `first` have finished */
	size_t active, limit;
	uint64_t begun_ns;
};

/* Starts requests up to the limit. They are queued and then flushed together, to save system calls.
 * If the operation's overlapped work is about to send requests too, it runs before the flush. */
static void begin_more(struct request_group *request_group, struct op *op)
{
	size_t first = request_group->begun;
	bool goes_along = op->overlapped && op->overlapped->asks_soon;
	bool hold = goes_along || request_group->count - request_group->begun > 1;
	for (; request_group->begun < request_group->count &&
		request_group->active < request_group->limit;
		request_group->begun++) {
		struct cql_execution *execution = &request_group->executions[request_group->begun];
		begin(execution, hold);
		request_group->active += !execution->is_over;
	}
	if (goes_along && request_group->active)
		op_run_overlapped(op);
	for (size_t i = first; hold && i < request_group->begun; i++)
		cql_execution_flush(&request_group->executions[i]);
}

/* Advances all started executions. Returns the time by which it must be called again. */
static uint64_t advance(struct request_group *request_group)
{
	uint64_t now = clock_monotonic_ns(), wake = UINT64_MAX;
	for (size_t i = request_group->first; i < request_group->begun; i++) {
		struct cql_execution *execution = &request_group->executions[i];
		if (!execution->is_over) {
			uint64_t own = cql_execution_advance(execution, now);
			wake = MIN_OF(wake, own);
			request_group->active -= execution->is_over;
			if (execution->is_over)
				metric_observe_ns(&request_time, now - request_group->begun_ns);
		}
		if (execution->is_over && i == request_group->first)
			request_group->first++;
	}
	return wake;
}

static void execute(struct cql_cluster *cluster, struct cql_execution *executions, size_t count)
{
	struct op *op = executions[0].op;
	struct cql_waiter waiter;
	cql_waiter_init(&waiter);
	for (size_t i = 0; i < count; i++)
		executions[i].waiter = &waiter;
	/* Use half of the per-host limit, so that one caller cannot reach it alone. */
	struct request_group request_group = {.executions = executions,
		.count = count,
		.begun_ns = clock_monotonic_ns(),
		.limit = MAX_OF(cluster->options.max_requests_per_host / 2, 1u)};
	for (;;) {
		begin_more(&request_group, op);
		if (request_group.active)
			op_run_overlapped(op);
		uint64_t wake = advance(&request_group);
		if (request_group.first == count)
			break;
		if (request_group.begun == count || request_group.active == request_group.limit)
			cql_waiter_wait(&waiter, wake);
	}
	cql_waiter_done(&waiter);
}

void cql_execute_many(struct op *op, struct cql_cluster *cluster,
	const struct cql_request *requests, size_t count, struct cql_result *ret_results,
	struct cql_failure *ret_failures, struct error **ret_errors)
{
	struct cql_execution *executions = ARENA_ARRAY(&op->arena, struct cql_execution, count);
	for (size_t i = 0; i < count; i++)
		executions[i] = (struct cql_execution){
			.op = op,
			.cluster = cluster,
			.request = &requests[i],
			.result = &ret_results[i],
		};
	if (cql_cluster_enter(cluster)) {
		execute(cluster, executions, count);
		cql_cluster_leave(cluster);
	} else {
		for (size_t i = 0; i < count; i++)
			refuse(&executions[i], CQL_NO_HOST, ERR_UNAVAILABLE,
				"the client is closing");
	}
	for (size_t i = 0; i < count; i++) {
		ret_failures[i] = executions[i].failure;
		ret_errors[i] = executions[i].err;
		if (executions[i].err)
			metric_add(&requests_failed, 1);
	}
	metric_add(&requests_made, (int64_t)count);
}

struct error *cql_execute(struct op *op, struct cql_cluster *cluster,
	const struct cql_request *request, struct cql_result *ret_result,
	struct cql_failure *ret_failure)
{
	struct error *err;
	cql_execute_many(op, cluster, request, 1, ret_result, ret_failure, &err);
	return err;
}
