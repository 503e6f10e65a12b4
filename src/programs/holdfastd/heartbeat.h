#pragma once

/* Announces this node to the other nodes of its store, receives their change
 * notifications, and polls the accounts that its sessions subscribe to, in case a notification was
 * lost. */

#include "base/sync.h"
#include "storage/bus/bus.h"
#include "storage/cluster/nodes.h"
#include "mail/store/store.h"

struct auth_backend;
struct heartbeat;
struct queue;

/* Starts the thread for heartbeats and polling. `node` is copied; the others are borrowed. Call it
 * before bus_start(), because it subscribes to the bus. The texts of node->settings are borrowed
 * too. */
struct heartbeat *heartbeat_start(struct mail_store *store, struct bus *bus,
	const struct auth_backend *auth, const struct node_info *node);

/* Adds the queue's unreplicated mail to what the node announces. A NULL `queue` ends that, which
 * must be done before the queue closes. `heartbeat` may be NULL. */
void heartbeat_count_queue(struct heartbeat *heartbeat, struct queue *queue);

/* Call it after the bus has stopped. Accepts NULL. */
void heartbeat_stop(struct heartbeat *heartbeat);
