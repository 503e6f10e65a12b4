#pragma once

/* Tracks which nodes of this data centre are alive, so that they can divide work among them. A node
 * is alive while its heartbeat keeps changing, so clocks need not agree. One thread. */

#include "storage/cluster/nodes.h"

struct roster_entry;

/* A zeroed roster has seen no node. */
struct roster {
	unsigned live;        /* the number of live nodes, including this one */
	unsigned index;       /* this node's position among the live nodes, by id */
	uint64_t fingerprint; /* changes when a node starts, stops responding or returns */
	uint64_t read_ns;     /* the time of the last update */
	struct roster_entry *entries;
	size_t count;
};

/* Takes a result of node_list that was read at `now_ns` on the monotonic clock. */
void roster_update(struct roster *roster, const struct node_info *self,
	const struct node_info *nodes, size_t count, uint64_t now_ns);

/* Is this other node alive? If so, *ret_clock_lag_us is a lower bound on how far its clock is
 * behind ours. */
bool roster_is_live(const struct roster *roster, struct uuid node, uint64_t *ret_clock_lag_us);

void roster_done(struct roster *roster);
