#pragma once

/* The bus carries change notifications for accounts, within a node and between nodes. A
 * notification may be lost, duplicated, late or out of order. So a receiver reads the store for the
 * actual change, and one that must not miss anything needs another way to find it.
 *
 * There are two kinds of delivery: to every node that watches the account, and to one node of each
 * work group. Thread-safe. */

#include "base/op.h"
#include "storage/schema/ids.h"

struct bus;

struct bus_notification {
	struct account_id account;
	uint64_t modseq; /* 0: not known */
	/* The sender does the work groups' work for this change itself, so they need not be
	 * notified. */
	bool skips_groups;
};

/* Identifies a notification that was delivered to a work group, for bus_done(). */
struct bus_work {
	uint64_t tag;
	uint32_t generation;
	uint32_t group;
};

/* Callbacks that run in the bus's own thread. They must be quick and must not block. */
struct bus_watcher {
	/* Another node has, or may have, changed an account. It can also be called for accounts
	 * that this node does not watch. */
	void (*changed)(void *context, const struct bus_notification *hint);
	/* Notifications may have been lost, so every watched account must be polled. */
	void (*missed)(void *context);
	void *context;
};

struct bus_worker {
	const char *group; /* a static string of lower-case letters */
	/* Delivers a notification to this node, which may also be its sender. The worker calls
	 * bus_done once the effect is durable, possibly within this callback. Without that, the
	 * notification is redelivered after this node stops or disconnects. The PostgreSQL bus
	 * calls `missed` instead. */
	void (*take)(void *context, const struct bus_notification *hint, struct bus_work work);
	/* Notifications for the group may have been lost. */
	void (*missed)(void *context);
	void *context;
};

#define BUS_WORKERS_MAX 8

struct bus_status {
	const char *kind;
	bool is_connected;
	bool is_live;         /* this node's pings to itself return in time */
	uint64_t for_ms;      /* time since is_connected last changed */
	const char *where;    /* the current or last tried broker, or NULL */
	const char *trouble;  /* why the bus is not connected, or NULL */
	uint64_t waiting;     /* notifications not yet sent to the broker */
	uint64_t unconfirmed; /* sent, but not yet confirmed */
};

struct bus_ops {
	const char *name;
	void (*start)(struct bus *bus);
	void (*publish)(struct bus *bus, const struct bus_notification *hint);
	void (*watch)(struct bus *bus, struct account_id account, bool is_watched);
	void (*done)(struct bus *bus, struct bus_work work);
	bool (*is_live)(struct bus *bus);
	void (*status)(struct bus *bus, struct arena *arena, struct bus_status *ret_status);
	void (*stop)(struct bus *bus);
	void (*free)(struct bus *bus);
};

struct bus {
	const struct bus_ops *ops;
	struct bus_watcher watcher;
	/* This watcher is notified of every account, watched or not, by a bus that broadcasts to
	 * all nodes. */
	struct bus_watcher follower;
	struct bus_worker workers[BUS_WORKERS_MAX];
	size_t worker_count;
	bool reaches_others; /* the bus connects nodes in different processes */
	bool is_stopped;
};

/* Call these before bus_start. The contexts must stay valid until bus_close returns. */
void bus_set_watcher(struct bus *bus, struct bus_watcher watcher);
void bus_set_follower(struct bus *bus, struct bus_watcher follower);
void bus_join(struct bus *bus, struct bus_worker worker);

/* Starts the bus, and never fails. If the broker is unreachable, the bus keeps trying, and calls
 * `missed` once it connects. */
void bus_start(struct bus *bus);

/* Publishes a notification, and never blocks or fails. If the queue is full, the notification is
 * dropped and counted. Queued notifications for the same account are merged. */
void bus_publish(struct bus *bus, const struct bus_notification *hint);

/* Each bus_watch needs one bus_unwatch. If notifications may have been lost before the subscription
 * took effect, `changed` is called for the account with MODSEQ 0. */
void bus_watch(struct bus *bus, struct account_id account);
void bus_unwatch(struct bus *bus, struct account_id account);

void bus_done(struct bus *bus, struct bus_work work);

/* Returns false while notifications are not arriving, so that only polling finds changes. */
bool bus_is_live(struct bus *bus);

/* The strings are in the arena. */
void bus_get_status(struct bus *bus, struct arena *arena, struct bus_status *ret_status);

/* Briefly tries to send the queued notifications, and then makes no more callbacks. The other
 * functions may still be called, and do nothing. Accepts NULL. */
void bus_stop(struct bus *bus);

/* Stops and frees the bus. Accepts NULL. */
void bus_close(struct bus *bus);
