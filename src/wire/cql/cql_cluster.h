#pragma once

/* Private to wire/cql: the cluster, its nodes with their connection pools, and its statements.
 *
 * The lock order is cluster, node, connection. A statement's lock is never held with another. */

#include "base/hash_map.h"
#include "base/sync.h"
#include "wire/cql/cql_connection.h"
#include "wire/cql/cql_result.h"
#include "wire/cql/cql_ring.h"

/* How often a thread that waits for a login checks whether it is still in progress. */
#define CQL_LOGIN_POLL_NS (100 * NS_PER_MS)

/* ---- nodes ---- */

struct cql_slot {
	struct cql_connection *connection; /* holds a reference; may be NULL */
	bool is_ready;
	uint64_t retry_at_ns;
	uint32_t backoff_ms;
};

/* A Cassandra host. It lives as long as the cluster, so it needs no reference count. */
struct cql_node {
	struct cql_cluster *cluster;
	size_t index;
	char address[64];
	char server_name[64];
	struct sockaddr_storage socket_address;
	socklen_t socket_address_size;

	/* Guarded by cluster->lock. */
	char datacenter[64], rack[64], release_version[32];
	struct uuid id;
	bool is_present;
	bool is_local; /* written atomically, and may be read so without the lock */

	struct mutex lock;
	/* Guarded by node->lock. */
	struct cql_slot *slots; /* connections_per_host */
	bool is_wanted;         /* keep connections to it open */
	bool was_tried;         /* a first connection has become ready, or has failed */
	bool is_preparing;      /* a PREPARE is in flight */
	struct condition prepare_ended;
	bool is_refused;   /* the last connection was rejected, e.g. for its credentials */
	bool is_foreign;   /* the last connection reached another cluster's host */
	char trouble[200]; /* why the last connection ended */

	/* These are accessed atomically, without a lock. */
	uint32_t ready_count;
	uint32_t in_flight;
	uint64_t avoid_until_ns; /* cql_avoid.c */
	uint64_t avoid_for_ns;   /* how long it was avoided last; 0: it has succeeded since */
};

struct cql_cluster {
	struct cql_options options; /* its strings are owned */
	struct arena memory;        /* holds the options' strings */
	struct cql_link link;
	uint8_t version; /* negotiated by the control connection */

	struct mutex lock;
	/* A pool changed, a caller left, or the control thread has work. */
	struct condition changed;
	/* Guarded by cluster->lock. */
	struct cql_node **nodes;
	size_t node_count;
	struct cql_ring *ring; /* holds a reference */
	struct hash_map statements;
	uint64_t callers; /* threads between cql_cluster_enter() and cql_cluster_leave() */
	bool is_closing;

	struct cql_control *control;
	struct event *tick;
	uint64_t next_start;                        /* round-robin counter; atomic */
	uint64_t next_warning_ns, warnings_skipped; /* cql_warnings.c; under lock */
};

/* ---- cql_node.c ---- */

/* Resolves "host" or "host:port", blocking on the resolver. Returns false if it has no address. */
bool cql_resolve(const char *text, uint16_t default_port, struct sockaddr_storage *ret_address,
	socklen_t *ret_size, char ret_name[static 64]);

/* The same for all addresses of the name; NULL if it has none. The caller calls freeaddrinfo. */
struct addrinfo *cql_resolve_all(const char *text, uint16_t default_port, char ret_name[static 64]);

/* "127.0.0.1:9042", "[::1]:9042". */
void cql_address_format(const struct sockaddr_storage *address, char ret_text[static 64]);

/* Formats a value of type inet with a port. Returns false for null and for the wildcard address. */
bool cql_address_of_inet(struct cql_value inet, int32_t port, char ret_text[static 64]);

/* Finds or creates the node with this address. Returns NULL if the address cannot be resolved. The
 * caller holds cluster->lock. */
struct cql_node *cql_node_get(struct cql_cluster *cluster, const char *address);
void cql_node_free(struct cql_node *node);

/* ---- cql_pool.c ---- */

extern const struct cql_connection_events cql_pool_events;

/* Opens missing connections whose backoff has expired, and closes idle ones if the node is no
 * longer wanted. Runs on the reactor thread. */
void cql_pool_tick(struct cql_node *node, uint64_t now_ns);

/* Cancels the backoff, so that the next tick reconnects. */
void cql_pool_hurry(struct cql_node *node);
void cql_pool_close(struct cql_node *node);

static inline bool cql_node_is_up(const struct cql_node *node)
{
	return __atomic_load_n(&node->ready_count, __ATOMIC_RELAXED) > 0;
}

/* Returns a new reference to a ready connection, or NULL if there is none. */
struct cql_connection *cql_pool_pick(struct cql_node *node);

/* Counts a request as in flight. Returns false if max_requests_per_host has been reached. */
MUST_CHECK bool cql_node_enter(struct cql_node *node);
void cql_node_leave(struct cql_node *node);

static inline bool cql_node_is_local(const struct cql_node *node)
{
	return __atomic_load_n(&node->is_local, __ATOMIC_RELAXED);
}

/* ---- cql_avoid.c ---- */

/* Records how the node did as the coordinator of a request. `failure` NULL: it succeeded. */
void cql_avoid_record(struct cql_node *node, const struct cql_request *request,
	const struct cql_failure *failure);

/* Moves local nodes that have failed recently behind the other local nodes. */
void cql_avoid_reorder(struct cql_node **plan, size_t count);

/* ---- cql_warnings.c ---- */

/* Logs the warnings that came with a response, rate-limited. */
void cql_warnings_log(struct op *op, struct cql_node *node, const struct cql_prelude *prelude);

/* ---- cql_cluster.c ---- */

/* Registers a caller, for which cql_cluster_close() will wait. Returns false if the cluster is
 * closing. */
MUST_CHECK bool cql_cluster_enter(struct cql_cluster *cluster);
void cql_cluster_leave(struct cql_cluster *cluster);

bool cql_cluster_is_closing(struct cql_cluster *cluster);

/* Sleeps until `until_ns`, or until the cluster starts to close. */
void cql_cluster_pause(struct cql_cluster *cluster, uint64_t until_ns);

/* Returns a new reference to the current ring. */
struct cql_ring *cql_cluster_ring(struct cql_cluster *cluster);

/* ---- cql_prepared.c ---- */

/* A statement as prepared on one node. It is immutable and reference-counted. */
struct cql_prepared {
	uint32_t references;
	struct arena memory;
	struct slice id, result_id;
	struct slice keyspace;       /* of its bind markers; empty: not reported */
	struct cql_metadata columns; /* of its result */
};

struct cql_statement {
	struct cql_cluster *cluster;
	char *text;
	bool idempotent;
	struct mutex lock;
	/* Guarded by statement->lock. */
	struct cql_prepared **by_node; /* references; NULL: not prepared on that node */
	size_t node_count;
	char *keyspace; /* set once, by the first PREPARE that reports it; read without the lock */
};

void cql_statement_free(struct cql_statement *statement);

/* Returns a new reference to the statement as prepared on the node, or NULL. */
struct cql_prepared *cql_prepared_find(
	struct cql_statement *statement, const struct cql_node *node);
void cql_prepared_unref(struct cql_prepared *prepared);

/* Drops the node's cached entry, unless another thread has already replaced `prepared`. */
void cql_prepared_forget(struct cql_statement *statement, const struct cql_node *node,
	const struct cql_prepared *prepared);

/* Replaces the cached result metadata after a v5 server has reported that it changed. */
void cql_prepared_reshape(struct cql_statement *statement, const struct cql_node *node,
	const struct cql_prepared *prepared, const struct cql_metadata *metadata);

/* Prepares the statement on the node, unless another thread has done so meanwhile. Only one PREPARE
 * runs on a node at a time, because Cassandra can evict a freshly prepared statement when an
 * earlier, concurrent PREPARE of it finishes. On an error, *failure has the details, and the
 * statement was not executed. */
MUST_CHECK struct error *cql_prepare(struct op *op, struct cql_statement *statement,
	struct cql_node *node, struct cql_connection *connection, uint64_t deadline_ns,
	struct cql_prepared **ret_prepared, struct cql_failure *failure);

/* Returns the statement's keyspace, or NULL if it is not known yet. */
const char *cql_statement_keyspace(const struct cql_statement *statement);

/* ---- cql_control.c ---- */

/* Connects to a contact point, negotiates the protocol version and discovers the nodes. Then starts
 * the control thread, which keeps the topology up to date. */
MUST_CHECK struct error *cql_control_open(struct op *op, struct cql_cluster *cluster);

/* Returns a new reference to the control connection, or NULL if it is not ready. */
struct cql_connection *cql_control_connection(struct cql_cluster *cluster);

/* Schedules a topology refresh. */
void cql_control_refresh_soon(struct cql_cluster *cluster);

/* Stops the control thread and closes its connection. Safe if cql_control_open() failed or was
 * never called. */
void cql_control_close(struct cql_cluster *cluster);
void cql_control_free(struct cql_control *control);
