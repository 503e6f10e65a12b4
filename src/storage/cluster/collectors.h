#pragma once

/* Divides garbage collection among the nodes of a data centre. The functions take a result of
 * node_list. */

#include "storage/cluster/nodes.h"

/* Has the node a recent heartbeat in this data centre, and does it do the shared background work?
 */
bool node_is_collector(const struct node_info *node, struct slice datacenter);

/* A bit mask of the shards that node `self` collects every `interval_ms`. Nodes whose lists differ
 * may both take a shard, but each shard is taken by at least one of those that collect. */
uint64_t collector_shards(
	const struct node_info *nodes, size_t count, struct uuid self, uint64_t interval_ms);
