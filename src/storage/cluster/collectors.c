/* Rendezvous hashing: a node leaves a shard only to a node with a higher rank for it, so the node
 * with the highest rank takes it, whatever node lists the others have. */

#include "storage/cluster/collectors.h"

#include <xxhash.h>

#include "base/clock.h"

/* A node counts as dead after six missed heartbeats. A node whose clock differs by more only causes
 * duplicate work. */
#define SILENT_US (30 * US_PER_S)

bool node_is_collector(const struct node_info *node, struct slice datacenter)
{
	const uint64_t now_us = clock_realtime_us();
	return node->collect_ms && slice_equal(node->datacenter, datacenter) &&
	       node->seen_us + SILENT_US > now_us && node->seen_us < now_us + SILENT_US;
}

static uint64_t rank(const struct node_info *node, unsigned shard)
{
	return XXH3_64bits_withSeed(node->id.bytes, sizeof(node->id.bytes), shard);
}

/* Is the node too new to be given shards? Its first round comes one interval after its start, which
 * a node that keeps restarting never reaches. Nodes that started together do not count as new to
 * each other. */
static bool is_newcomer(const struct node_info *node, const struct node_info *self)
{
	const uint64_t interval_us = node->collect_ms * 1000;
	return node->started_us > self->started_us + interval_us &&
	       node->started_us + interval_us > clock_realtime_us();
}

uint64_t collector_shards(
	const struct node_info *nodes, size_t count, struct uuid self, uint64_t interval_ms)
{
	const struct node_info *own = NULL;
	uint64_t shards = UINT64_MAX;
	for (size_t i = 0; i < count; i++)
		if (uuid_equal(nodes[i].id, self))
			own = &nodes[i];
	for (size_t i = 0; own && i < count; i++) {
		const struct node_info *other = &nodes[i];
		if (!node_is_collector(other, own->datacenter) || other->collect_ms > interval_ms ||
			is_newcomer(other, own))
			continue;
		for (unsigned shard = 0; shard < 64; shard++)
			if (rank(other, shard) > rank(own, shard))
				shards &= ~(UINT64_C(1) << shard);
	}
	return shards;
}
