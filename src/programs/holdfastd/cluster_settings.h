#pragma once

/* Health findings for settings that the nodes of a cluster must share. One thread. */

#include "format/client_setup.h"
#include "storage/cluster/roster.h"
#include "storage/commit/sweep.h"

/* Returns this node's values of the shared settings, in the arena, for its heartbeat. */
struct node_settings cluster_settings_describe(
	struct arena *arena, const struct client_setup *clients, const char *durability);

void cluster_settings_check(
	struct op *op, const struct node_info *self, const struct node_info *nodes, size_t count);

/* Compares the followers and clocks of this data centre's nodes. Returns this node's share of the
 * sweep. That is all of the dirty markers if another node lacks one of this node's followers. */
struct sweep_share cluster_settings_share_sweep(struct op *op, const struct node_info *self,
	const struct node_info *nodes, size_t count, const struct roster *roster);
