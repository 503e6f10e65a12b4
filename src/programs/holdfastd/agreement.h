#pragma once

/* Health findings for settings that the nodes of a cluster must share. One thread. */

#include "format/client_setup.h"
#include "storage/cluster/roster.h"
#include "storage/commit/sweep.h"

/* What this node announces of them, in the arena. */
struct node_settings agreement_describe(
	struct arena *arena, const struct client_setup *clients, const char *durability);

void agreement_check(
	struct op *op, const struct node_info *self, const struct node_info *nodes, size_t count);

/* Compares the followers and clocks in this data centre. Returns this node's share of the sweep,
 * which makes up for any difference. */
struct sweep_share agreement_share_sweep(struct op *op, const struct node_info *self,
	const struct node_info *nodes, size_t count, const struct roster *roster);
