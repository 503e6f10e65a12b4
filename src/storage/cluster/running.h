#pragma once

/* Finds the nodes that would be harmed by a change of the stores. */

#include "storage/cluster/nodes.h"

/* In node_settings.content, this separates the store that a node writes to from its fallback
 * store. */
#define CONTENT_FALLBACK_SEPARATOR ", then "

/* Does each of two nodes with these node_settings.content read what the other writes? */
bool node_contents_agree(struct slice ours, struct slice theirs);

/* Has the node announced itself since the list `before` was read? */
bool node_has_announced(const struct node_info *node, const struct node_info *before, size_t count);

typedef bool (*node_filter)(const struct node_info *node, const void *context);

/* Finds a running node other than `self` for which `matches` returns true. `matches` may be NULL.
 * To tell a running node from one that has just died, the call waits up to 15 s for the node's next
 * announcement. *ret_node is NULL if there is no such node. */
MUST_CHECK struct error *node_find_running(struct op *op, struct engine *engine, struct uuid self,
	node_filter matches, const void *context, const struct node_info **ret_node);
