/* Steers requests away from a coordinator that has just failed. A host that is cut off from its
 * peers keeps its client connections and answers heartbeats, so only its results show the fault. */

#include "base/clock.h"
#include "base/log.h"
#include "wire/cql/cql_cluster.h"
#include "wire/cql/cql_error.h"

#define AVOID_FIRST_NS (5 * NS_PER_S)
#define AVOID_MAX_NS (30 * NS_PER_S)

/* Returns true if a result at this level shows whether the coordinator is cut off from its peers. A
 * cut-off host can still succeed where one replica is enough, and a healthy host also fails where
 * all replicas or data centres are required. */
static bool tests_coordinator(enum cql_level level)
{
	return level != CQL_ANY && level != CQL_ONE && level != CQL_LOCAL_ONE &&
	       level != CQL_EACH_QUORUM && level != CQL_ALL;
}

/* Returns true if the failure counts against the coordinator. The pool handles a lost connection,
 * and contention is not the coordinator's fault. */
static bool blames_coordinator(const struct cql_failure *failure)
{
	enum cql_error_code code = failure->code;
	if (code == CQL_WRITE_TIMEOUT)
		return !failure->contentions;
	return code == CQL_UNAVAILABLE || code == CQL_OVERLOADED || code == CQL_BOOTSTRAPPING ||
	       code == CQL_AUTH_UNAVAILABLE || code == CQL_READ_TIMEOUT ||
	       code == CQL_CAS_WRITE_UNKNOWN || code == CQL_CLIENT_TIMEOUT;
}

static bool is_avoided(const struct cql_node *node, uint64_t now_ns)
{
	return __atomic_load_n(&node->avoid_until_ns, __ATOMIC_RELAXED) > now_ns;
}

/* Threads may race here; the loser only changes how long the node is avoided. */
void cql_avoid_record(
	struct cql_node *node, const struct cql_request *request, const struct cql_failure *failure)
{
	uint64_t for_ns = __atomic_load_n(&node->avoid_for_ns, __ATOMIC_RELAXED);
	uint64_t until_ns = 0;
	if (!tests_coordinator(request->level) || (!failure && !for_ns))
		return;
	if (failure) {
		uint64_t now_ns = clock_monotonic_ns();
		if (!blames_coordinator(failure) || is_avoided(node, now_ns))
			return;
		for_ns = for_ns ? MIN_OF(for_ns * 2, AVOID_MAX_NS) : AVOID_FIRST_NS;
		until_ns = now_ns + for_ns;
		log_info(NULL, "cql-host-avoided", FIELD_TEXT("host", node->address),
			FIELD_TEXT("why", cql_error_name(failure->code)),
			FIELD_U64("seconds", for_ns / NS_PER_S));
	}
	__atomic_store_n(&node->avoid_for_ns, failure ? for_ns : 0, __ATOMIC_RELAXED);
	__atomic_store_n(&node->avoid_until_ns, until_ns, __ATOMIC_RELAXED);
}

void cql_avoid_reorder(struct cql_node **plan, size_t count)
{
	struct cql_node *avoided[CQL_PLAN_MAX];
	size_t kept = 0, moved = 0;
	uint64_t now_ns = clock_monotonic_ns();
	for (size_t i = 0; i < count && cql_node_is_local(plan[i]) == cql_node_is_local(plan[0]);
		i++) {
		if (is_avoided(plan[i], now_ns))
			avoided[moved++] = plan[i];
		else
			plan[kept++] = plan[i];
	}
	for (size_t i = 0; i < moved; i++)
		plan[kept + i] = avoided[i];
}
