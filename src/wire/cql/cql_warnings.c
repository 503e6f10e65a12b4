/* Logs the warnings that Cassandra attaches to responses, such as too many tombstones read. */

#include "base/clock.h"
#include "base/log.h"
#include "wire/cql/cql_cluster.h"

#define LOG_EVERY_NS (10 * NS_PER_S)
#define WARNING_BYTES_MAX 500

static bool take_turn(struct cql_cluster *cluster, size_t count, uint64_t *ret_skipped)
{
	uint64_t now_ns = clock_monotonic_ns();
	AUTO_LOCK(&cluster->lock);
	cluster->warnings_skipped += count;
	if (now_ns < cluster->next_warning_ns)
		return false;
	cluster->next_warning_ns = now_ns + LOG_EVERY_NS;
	*ret_skipped = cluster->warnings_skipped - 1;
	cluster->warnings_skipped = 0;
	return true;
}

void cql_warnings_log(struct op *op, struct cql_node *node, const struct cql_prelude *prelude)
{
	uint64_t skipped;
	if (!prelude->warning_count || !take_turn(node->cluster, prelude->warning_count, &skipped))
		return;
	struct slice text = prelude->warnings[0];
	text.len = MIN_OF(text.len, (size_t)WARNING_BYTES_MAX);
	log_warn(op, "cassandra-warning", FIELD_TEXT("host", node->address),
		FIELD_SLICE("warning", text), FIELD_U64("skipped", skipped));
}
