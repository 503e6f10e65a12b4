#pragma once

/* Divides garbage collection among the nodes of a data centre. The functions take a result of
 * node_list. */

#include "storage/cluster/nodes.h"

/* Returns true if the node is in this data centre, has a recent heartbeat, and takes part in the
 * shared background work. */
bool node_is_collector(const struct node_info *node, struct slice datacenter);

/* Returns a bit mask of the shards that the node `self` collects every `interval_ms`. Two nodes
 * with different node lists may both take a shard, but at least one collecting node takes each
 * shard. */
uint64_t collector_shards(
	const struct node_info *nodes, size_t count, struct uuid self, uint64_t interval_ms);
