/* The connection pool of one node, which reconnects with exponential backoff. */

#include <stdio.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/random.h"
#include "wire/cql/cql_cluster.h"

/* The next connection is used only once this many requests are in flight on the previous one.
 * Requests that share a connection need fewer system calls. */
#define SHARING_MAX 128

static struct cql_slot *slot_of(struct cql_node *node, const struct cql_connection *connection)
{
	for (uint32_t i = 0; i < node->cluster->options.connections_per_host; i++)
		if (node->slots[i].connection == connection)
			return &node->slots[i];
	return NULL;
}

/* Updates ready_count, and returns its old and new values. The caller holds node->lock. */
static void count_ready(struct cql_node *node, uint32_t *ret_before, uint32_t *ret_now)
{
	uint32_t now = 0;
	for (uint32_t i = 0; i < node->cluster->options.connections_per_host; i++)
		now += node->slots[i].is_ready;
	*ret_before = __atomic_exchange_n(&node->ready_count, now, __ATOMIC_RELAXED);
	*ret_now = now;
}

static void wake_waiters(struct cql_cluster *cluster)
{
	AUTO_LOCK(&cluster->lock);
	condition_broadcast(&cluster->changed);
}

static void pool_ready(struct cql_connection *connection, void *owner)
{
	struct cql_node *node = owner;
	uint32_t before = 0, now = 0;
	mutex_lock(&node->lock);
	struct cql_slot *slot = slot_of(node, connection);
	if (slot) {
		slot->is_ready = true;
		slot->backoff_ms = 0;
	}
	node->was_tried = true;
	node->is_foreign = false;
	count_ready(node, &before, &now);
	mutex_unlock(&node->lock);
	if (!before && now)
		log_info(NULL, "cql-host-up", FIELD_TEXT("host", node->address));
	wake_waiters(node->cluster);
}

/* Doubles the backoff up to its limit. Jitter shortens it by up to a quarter, so that clients do
 * not all reconnect at once. */
static void set_retry(struct cql_slot *slot, const struct cql_options *options)
{
	uint64_t pause =
		slot->backoff_ms ? (uint64_t)slot->backoff_ms * 2 : options->reconnect_min_ms;
	pause = MIN_OF(pause, (uint64_t)options->reconnect_max_ms);
	slot->backoff_ms = (uint32_t)MAX_OF(pause, (uint64_t)1);
	uint64_t pause_ns = slot->backoff_ms * NS_PER_MS;
	slot->retry_at_ns = clock_monotonic_ns() + pause_ns - random_below(pause_ns / 4 + 1);
}

static void pool_closed(struct cql_connection *connection, void *owner)
{
	struct cql_node *node = owner;
	uint32_t before = 0, now = 0;
	mutex_lock(&node->lock);
	struct cql_slot *slot = slot_of(node, connection);
	if (slot) {
		slot->connection = NULL;
		slot->is_ready = false;
		set_retry(slot, &node->cluster->options);
	}
	bool first = !node->was_tried;
	bool wanted = node->is_wanted;
	node->was_tried = true;
	enum cql_closing closing = cql_connection_closing(connection);
	bool is_newly_foreign = closing == CQL_CLOSING_FOREIGN && !node->is_foreign;
	node->is_foreign = closing == CQL_CLOSING_FOREIGN;
	node->is_refused = closing != CQL_CLOSING_LOST && closing != CQL_CLOSING_FOREIGN;
	snprintf(node->trouble, sizeof(node->trouble), "%s", cql_connection_why(connection));
	count_ready(node, &before, &now);
	mutex_unlock(&node->lock);
	if (slot)
		cql_connection_unref(connection);
	/* An unknown host may be a replacement that has joined since the members were read. */
	if (is_newly_foreign)
		cql_control_refresh_soon(node->cluster);
	if (wanted && !now && (before || first || is_newly_foreign))
		log_warn(NULL, "cql-host-down", FIELD_TEXT("host", node->address),
			FIELD_TEXT("why", node->trouble));
	wake_waiters(node->cluster);
}

const struct cql_connection_events cql_pool_events = {
	.ready = pool_ready,
	.closed = pool_closed,
};

static struct cql_connection *open_one(struct cql_node *node)
{
	const struct cql_cluster *cluster = node->cluster;
	return cql_connection_open(&(struct cql_connection_config){
		.link = &cluster->link,
		.events = &cql_pool_events,
		.owner = node,
		.role = CQL_ROLE_REQUESTS,
		.version = cluster->version,
		.keyspace = cluster->options.keyspace,
		.server_name = cluster->options.tls_verify_host ? node->server_name : NULL,
		.address = node->address,
		.socket_address = (const struct sockaddr *)&node->socket_address,
		.socket_address_size = node->socket_address_size,
	});
}

void cql_pool_tick(struct cql_node *node, uint64_t now_ns)
{
	AUTO_LOCK(&node->lock);
	for (uint32_t i = 0; i < node->cluster->options.connections_per_host; i++) {
		struct cql_slot *slot = &node->slots[i];
		/* Let requests in flight finish: a host is often unwanted only briefly. */
		if (slot->connection && !node->is_wanted &&
			!cql_connection_in_flight(slot->connection))
			cql_connection_close(slot->connection);
		else if (!slot->connection && node->is_wanted && now_ns >= slot->retry_at_ns)
			slot->connection = open_one(node);
	}
}

void cql_pool_hurry(struct cql_node *node)
{
	AUTO_LOCK(&node->lock);
	for (uint32_t i = 0; i < node->cluster->options.connections_per_host; i++)
		node->slots[i].retry_at_ns = 0;
}

void cql_pool_close(struct cql_node *node)
{
	AUTO_LOCK(&node->lock);
	node->is_wanted = false;
	for (uint32_t i = 0; i < node->cluster->options.connections_per_host; i++)
		if (node->slots[i].connection)
			cql_connection_close(node->slots[i].connection);
}

struct cql_connection *cql_pool_pick(struct cql_node *node)
{
	AUTO_LOCK(&node->lock);
	uint32_t count = node->cluster->options.connections_per_host;
	struct cql_connection *best = NULL;
	for (uint32_t i = 0; i < count; i++) {
		const struct cql_slot *slot = &node->slots[i];
		if (!slot->is_ready || (best && cql_connection_in_flight(slot->connection) >=
							cql_connection_in_flight(best)))
			continue;
		best = slot->connection;
		if (cql_connection_in_flight(best) < SHARING_MAX)
			break;
	}
	return best ? cql_connection_ref(best) : NULL;
}
