#pragma once

/* The nodes that serve from one store of rows: each says now and then that it is there. The list is
 * for the administrator and divides the sweep. And what one asks of all others. Any thread. */

#include "storage/engine/engine.h"

/* What must be the same on the nodes. */
struct node_settings {
	struct slice backup, shared_name, sts_id, replication;
};

struct node_info {
	struct uuid id; /* of its data directory */
	struct slice name;
	struct slice datacenter; /* empty: the engine has none */
	struct slice version;
	uint64_t started_us; /* by its own clock, as is seen_us */
	uint64_t seen_us;
	uint64_t replication_lag_us; /* its struct replication_backlog */
	uint64_t unreplicated_messages;
	struct node_settings settings;
};

/* A node that was not heard of for so long is gone from the list. */
#define NODE_KEEP_S 86400

MUST_CHECK struct error *node_announce(
	struct op *op, struct engine *engine, const struct node_info *node);

/* By id. */
MUST_CHECK struct error *node_list(
	struct op *op, struct engine *engine, struct node_info **ret_nodes, size_t *ret_count);

/* The sessions of an account that began before then are to end, on every node. */
struct ended_account {
	struct uuid account;
	uint64_t at_us;
};

MUST_CHECK struct error *node_announce_ended(
	struct op *op, struct engine *engine, const struct ended_account *ended);

/* What was told since then, though not longer ago than a day. */
MUST_CHECK struct error *node_find_ended(struct op *op, struct engine *engine, uint64_t since_us,
	struct ended_account **ret_ended, size_t *ret_count);
