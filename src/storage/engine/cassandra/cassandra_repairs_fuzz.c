/* Feeds arbitrary bytes to the parsers of Cassandra's repair history and replication maps. */

#include <assert.h>

#include "storage/engine/cassandra/cassandra_auth.h"
#include "storage/engine/cassandra/cassandra_repairs.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	AUTO_OP(op, "fuzz");
	struct slice all = slice_of(bytes, size);
	const struct repair_run runs[] = {{.finished_ms = 5, .tables = all, .ranges = all},
		{.finished_ms = 5, .options = all}};
	int64_t since_ms = repairs_complete_since(&op.arena, runs, ARRAY_SIZE(runs), "dc1");
	assert(since_ms == 0 || since_ms == 5);
	(void)auth_replication_finding(
		&op.arena, all, "dc1=3", &(struct cql_host){.datacenter = "dc1"}, 1);
	return 0;
}
