#pragma once

/* A node's dealings with the other nodes of its store. It sends heartbeats, receives their change
 * notifications, and polls the accounts that its sessions subscribe to, in case a notification was
 * lost. */

#include "base/sync.h"
#include "storage/bus/bus.h"
#include "storage/cluster/nodes.h"
#include "mail/store/store.h"

struct auth_backend;
struct neighbours;
struct queue;

/* Starts the thread for heartbeats and polling. `node` is copied; the others are borrowed. To be
 * called before bus_start: it is the bus's watcher. It borrows the texts of node->settings. */
struct neighbours *neighbours_start(struct mail_store *store, struct bus *bus,
	const struct auth_backend *auth, const struct node_info *node);

/* Adds the queue's unreplicated mail to what the node announces. A NULL `queue` ends that, which
 * must be done before the queue closes. `neighbours` may be NULL. */
void neighbours_count_queue(struct neighbours *neighbours, struct queue *queue);

/* Call it after the bus has stopped. Accepts NULL. */
void neighbours_stop(struct neighbours *neighbours);
