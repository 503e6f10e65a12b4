#pragma once

/* The list of nodes that share a row store, in which each announces itself periodically. It is
 * shown to administrators, and used to divide background work. Nodes also use it to ask all others
 * to end an account's sessions. Thread-safe. */

#include "base/hash_map.h"
#include "storage/engine/engine.h"

/* The settings that must be the same on all nodes. */
struct node_settings {
	struct slice backup, shared_name, sts_id, replication, content;
};

struct node_info {
	struct uuid id; /* the id of the node's data directory */
	struct slice name;
	struct slice host;       /* the system's host name; empty from older releases */
	struct slice datacenter; /* empty: the engine has none */
	struct slice version;
	uint64_t started_us; /* by the node's own clock, as is seen_us */
	uint64_t seen_us;
	uint64_t replication_lag_us; /* as in the node's struct replication_backlog */
	uint64_t unreplicated_messages;
	struct node_settings settings;
	/* The interval of the node's garbage collection. It is 0 if other nodes must not rely on
	 * this one, because it is a front node, is failing, or has a release that does not divide
	 * the work. */
	uint64_t collect_ms;
	/* The names of the node's log followers, separated by spaces. */
	struct slice followers;
	bool lacks_bus;   /* the node's change notifications do not reach the others */
	bool has_stopped; /* the node has signed off since its last announcement */
	/* node_announce() sets these two from node_key() and node_has_new_key(). */
	struct slice key;
	bool has_new_key;
};

/* Describes the content key with which this process encrypts. It is empty if there is none. */
struct slice node_key(struct arena *arena);

/* Has the key changed so recently that a write with the former one may still be under way? */
bool node_has_new_key(void);

/* A node that has not announced itself for this long drops out of the list. */
#define NODE_KEEP_S 86400

MUST_CHECK struct error *node_announce(
	struct op *op, struct engine *engine, const struct node_info *node);

/* Records that the node has stopped, after its last announcement. */
MUST_CHECK struct error *node_sign_off(struct op *op, struct engine *engine, struct uuid id);

/* Lists the nodes, sorted by id. */
MUST_CHECK struct error *node_list(
	struct op *op, struct engine *engine, struct node_info **ret_nodes, size_t *ret_count);

/* A request that every node end the account's sessions. */
struct ended_account {
	struct uuid account;
	uint64_t at_us; /* below feature level 9, sessions that began later may stay */
	/* If set, the request is instead to forget the user's failed logins. */
	bool is_unlock;
	struct slice client;  /* as in struct node_unlocked */
	bool includes_sender; /* the process that makes the request has not applied it itself */
};

MUST_CHECK struct error *node_announce_ended(
	struct op *op, struct engine *engine, const struct ended_account *ended);

/* Lists the requests that are newer than `cursors`, which has a position for each process and is
 * empty at first. On success it advances `cursors`. No clock is involved. */
MUST_CHECK struct error *node_take_ended(struct op *op, struct engine *engine,
	struct hash_map *cursors, struct ended_account **ret_ended, size_t *ret_count);

/* Advances `cursors` past all requests so far, without reading them. */
MUST_CHECK struct error *node_skip_ended(
	struct op *op, struct engine *engine, struct hash_map *cursors);

/* Lists the requests made below feature level 9 since `since_us`, going back at most a day. */
MUST_CHECK struct error *node_find_ended(struct op *op, struct engine *engine, uint64_t since_us,
	struct ended_account **ret_ended, size_t *ret_count);
