#pragma once

/* Takes a store out of service, so that no node acknowledges mail that its successor lacks. */

#include "storage/copies/store_record.h"
#include "storage/cluster/nodes.h"

struct store_freeze {
	struct uuid self; /* a node whose data directory the caller has locked; may be nil */
	/* The operator confirms that the nodes which have not signed off are stopped. */
	bool are_nodes_stopped;

	/* Set by store_freeze if the database cannot refuse writes, in the operation's arena. */
	bool relies_on_nodes;
	struct node_info *nodes;
	size_t node_count;
};

/* Freezes the store, and waits until the nodes have noticed and stopped. After success, the store's
 * mail no longer changes. The call can be repeated. */
MUST_CHECK struct error *store_freeze(
	struct op *op, struct engine *engine, struct uuid id, struct store_freeze *inout_freeze);

/* Retires a frozen store. Fails with ERR_CONFLICT if a node has run since the freeze, which
 * invalidates the copy. */
MUST_CHECK struct error *store_retire(struct op *op, struct engine *engine,
	const struct store_freeze *freeze, const struct store_state *state);

/* Lets a frozen or retired store serve again. It can be repeated. */
MUST_CHECK struct error *store_thaw(struct op *op, struct engine *engine);
