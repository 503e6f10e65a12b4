/* Publishing only queues a notification, so no callback runs on the publisher's thread. The hub's
 * one thread passes the notification to the other nodes that subscribe to the account, and to one
 * node of each work group. As with a broker, work is pending until its node acknowledges it, and
 * returns to the group if the node stops. Every queue is bounded, and an overflow is reported to
 * all nodes as a gap. */

#include "storage/bus/local.h"

#include <assert.h>
#include <stdlib.h>

#include "base/background.h"
#include "storage/bus/count.h"
#include "storage/bus/outbox.h"
#include "storage/bus/slots.h"

/* The maximum number of unacknowledged notifications per node and group. */
#define WORK_MAX 1000
#define GROUP_WAITING_MAX 100000
#define ROUND 64

struct local_work {
	struct bus_notification hint;
	struct bus_work name;
};

/* A work group's notifications wait here until one of its nodes has room. */
struct local_group {
	const char *name;
	struct outbox waiting;
	size_t turn; /* the round-robin position among the group's nodes */
	struct local_group *next;
};

struct local_bus {
	struct bus bus;
	struct local_hub *hub;
	uint64_t id;
	struct slots slots;
	struct local_group *groups[BUS_WORKERS_MAX];
	struct local_work work[BUS_WORKERS_MAX][WORK_MAX]; /* delivered, not acknowledged */
	size_t work_count[BUS_WORKERS_MAX];
	bool is_started;
	struct local_bus *next;
};

struct local_hub {
	struct mutex lock; /* guards the fields below, and the nodes' work */
	struct condition wake;
	struct condition called; /* signalled when `busy` changes */
	struct local_bus *nodes;
	size_t references; /* nodes not yet freed, including stopped ones */
	struct local_group *groups;
	const struct local_bus *busy; /* the node whose callback is running */
	uint64_t last_id, last_tag;
	struct outbox outbox;
	bool is_running, is_stopping, is_renewed;
	pthread_t thread;
};

static struct local_bus *local_of(struct bus *bus)
{
	return (struct local_bus *)bus;
}

struct local_hub *local_hub_new(size_t most)
{
	struct local_hub *hub = HEAP_NEW(struct local_hub);
	mutex_init(&hub->lock);
	condition_init(&hub->wake);
	condition_init(&hub->called);
	outbox_init(&hub->outbox, most);
	return hub;
}

static void renew(struct local_hub *hub)
{
	hub->is_renewed = true;
	condition_signal(&hub->wake);
}

/* ---- The thread. It holds hub->lock, except during callbacks. ---- */

static void begin_call(struct local_hub *hub, const struct local_bus *node)
{
	hub->busy = node;
	mutex_unlock(&hub->lock);
}

static void end_call(struct local_hub *hub)
{
	mutex_lock(&hub->lock);
	hub->busy = NULL;
	condition_broadcast(&hub->called);
}

static bool must_notify(const struct local_bus *node, const struct queued_notification *entry)
{
	return node->is_started && node->id != entry->origin && node->bus.watcher.changed &&
	       slots_is_watched(&node->slots, entry->hint.account);
}

/* The list may change while the lock is released for a callback, so the walk restarts after each.
 * Ids descend along the list, so `below` skips the nodes that were already called. */
static void notify_watchers(struct local_hub *hub, const struct queued_notification *entry)
{
	uint64_t below = UINT64_MAX;
	for (struct local_bus *node = hub->nodes; node;) {
		if (node->id >= below || !must_notify(node, entry)) {
			node = node->next;
			continue;
		}
		below = node->id;
		begin_call(hub, node);
		bus_count(BUS_RECEIVED, 1);
		node->bus.watcher.changed(node->bus.watcher.context, &entry->hint);
		end_call(hub);
		node = hub->nodes;
	}
}

static struct local_bus *find_member(
	struct local_hub *hub, const struct local_group *group, size_t *ret_worker)
{
	size_t seen = 0;
	struct local_bus *found = NULL;
	for (struct local_bus *node = hub->nodes; node; node = node->next)
		for (size_t i = 0; node->is_started && i < node->bus.worker_count; i++) {
			if (node->groups[i] != group || node->work_count[i] >= WORK_MAX)
				continue;
			/* Choose the node whose turn it is, or else the first. */
			if (!found || seen == group->turn) {
				found = node;
				*ret_worker = i;
			}
			seen++;
		}
	return found;
}

static void distribute_work(struct local_hub *hub, struct local_group *group)
{
	size_t i;
	struct local_bus *node;
	struct queued_notification entry;
	while ((node = find_member(hub, group, &i)) && outbox_take(&group->waiting, &entry, 1)) {
		struct bus_work name = {.tag = ++hub->last_tag, .group = (uint32_t)i};
		node->work[i][node->work_count[i]++] = (struct local_work){entry.hint, name};
		group->turn = (group->turn + 1) % 16;
		begin_call(hub, node);
		bus_count(BUS_RECEIVED, 1);
		node->bus.workers[i].take(node->bus.workers[i].context, &entry.hint, name);
		end_call(hub);
	}
}

static void notify_gap(struct local_hub *hub)
{
	uint64_t below = UINT64_MAX;
	for (struct local_bus *node = hub->nodes; node;) {
		if (node->id >= below || !node->is_started) {
			node = node->next;
			continue;
		}
		below = node->id;
		begin_call(hub, node);
		if (node->bus.watcher.missed)
			node->bus.watcher.missed(node->bus.watcher.context);
		for (size_t i = 0; i < node->bus.worker_count; i++)
			node->bus.workers[i].missed(node->bus.workers[i].context);
		end_call(hub);
		node = hub->nodes;
	}
}

static void deliver(struct local_hub *hub)
{
	struct queued_notification entries[ROUND];
	size_t count;
	while ((count = outbox_take(&hub->outbox, entries, ROUND)) > 0) {
		for (size_t i = 0; i < count; i++) {
			for (struct local_group *group = hub->groups; group; group = group->next)
				outbox_put(&group->waiting, &entries[i]);
			notify_watchers(hub, &entries[i]);
		}
		bus_count(BUS_CONFIRMED, count);
	}
	bool has_gap = outbox_take_gap(&hub->outbox);
	for (struct local_group *group = hub->groups; group; group = group->next)
		has_gap |= outbox_take_gap(&group->waiting);
	if (has_gap)
		notify_gap(hub);
	for (struct local_group *group = hub->groups; group; group = group->next)
		distribute_work(hub, group);
}

static void *run(void *argument)
{
	struct local_hub *hub = argument;
	AUTO_LOCK(&hub->lock);
	while (!hub->is_stopping) {
		if (!hub->is_renewed)
			background_rest(&hub->wake, &hub->lock, UINT64_MAX);
		hub->is_renewed = false;
		deliver(hub);
	}
	return NULL;
}

/* ---- Calls ---- */

static struct local_group *group_get(struct local_hub *hub, const char *name)
{
	struct local_group *group = hub->groups;
	while (group && strcmp(group->name, name) != 0)
		group = group->next;
	if (group)
		return group;
	group = HEAP_NEW(struct local_group);
	*group = (struct local_group){.name = name, .next = hub->groups};
	outbox_init(&group->waiting, GROUP_WAITING_MAX);
	hub->groups = group;
	return group;
}

static void local_start(struct bus *bus)
{
	struct local_bus *node = local_of(bus);
	struct local_hub *hub = node->hub;
	AUTO_LOCK(&hub->lock);
	for (size_t i = 0; i < bus->worker_count; i++)
		node->groups[i] = group_get(hub, bus->workers[i].group);
	node->is_started = true;
	if (!hub->is_running)
		background_start(&hub->thread, "bus", run, hub);
	hub->is_running = true;
	renew(hub);
}

static void local_publish(struct bus *bus, const struct bus_notification *hint)
{
	struct local_bus *node = local_of(bus);
	struct local_hub *hub = node->hub;
	const struct queued_notification entry = {.hint = *hint, .origin = node->id};
	AUTO_LOCK(&hub->lock);
	/* A single node without work groups has no receiver. */
	if (hub->references == 1 && !hub->groups)
		return;
	bus_count(BUS_PUBLISHED, 1);
	outbox_put(&hub->outbox, &entry);
	renew(hub);
}

static void local_watch(struct bus *bus, struct account_id account, bool is_watched)
{
	struct local_bus *node = local_of(bus);
	AUTO_LOCK(&node->hub->lock);
	slots_watch(&node->slots, account, is_watched);
}

static void local_done(struct bus *bus, struct bus_work work)
{
	struct local_bus *node = local_of(bus);
	AUTO_LOCK(&node->hub->lock);
	struct local_work *list = node->work[work.group];
	size_t *count = &node->work_count[work.group];
	for (size_t i = 0; i < *count; i++)
		if (list[i].name.tag == work.tag) {
			list[i] = list[--*count];
			renew(node->hub);
			return;
		}
}

static bool local_is_live(struct bus *bus)
{
	return true;
}

static void local_status(struct bus *bus, struct arena *arena, struct bus_status *ret_status)
{
	ret_status->is_connected = ret_status->is_live = true;
	ret_status->waiting = outbox_count(&local_of(bus)->hub->outbox);
}

static void free_hub(struct local_hub *hub)
{
	mutex_lock(&hub->lock);
	hub->is_stopping = true;
	renew(hub);
	mutex_unlock(&hub->lock);
	if (hub->is_running)
		thread_join(hub->thread);
	while (hub->groups) {
		struct local_group *group = hub->groups;
		hub->groups = group->next;
		outbox_done(&group->waiting);
		free(group);
	}
	outbox_done(&hub->outbox);
	mutex_done(&hub->lock);
	condition_done(&hub->wake);
	condition_done(&hub->called);
	free(hub);
}

/* Requeues the node's unacknowledged work for other nodes. */
static void requeue_work(struct local_bus *node)
{
	for (size_t i = 0; i < node->bus.worker_count && node->is_started; i++)
		for (size_t n = 0; n < node->work_count[i]; n++) {
			const struct queued_notification entry = {.hint = node->work[i][n].hint};
			outbox_put(&node->groups[i]->waiting, &entry);
		}
}

static void local_stop(struct bus *bus)
{
	struct local_bus *node = local_of(bus);
	struct local_hub *hub = node->hub;
	AUTO_LOCK(&hub->lock);
	struct local_bus **link = &hub->nodes;
	while (*link != node)
		link = &(*link)->next;
	*link = node->next;
	while (hub->busy == node)
		condition_wait(&hub->called, &hub->lock);
	requeue_work(node);
	renew(hub);
}

static void local_free(struct bus *bus)
{
	struct local_hub *hub = local_of(bus)->hub;
	mutex_lock(&hub->lock);
	bool is_last = --hub->references == 0;
	mutex_unlock(&hub->lock);
	free(bus);
	if (is_last)
		free_hub(hub);
}

static const struct bus_ops ops = {
	.name = "local",
	.start = local_start,
	.publish = local_publish,
	.watch = local_watch,
	.done = local_done,
	.is_live = local_is_live,
	.status = local_status,
	.stop = local_stop,
	.free = local_free,
};

struct bus *bus_local_new(struct local_hub *hub)
{
	struct local_bus *node = HEAP_NEW(struct local_bus);
	node->bus.ops = &ops;
	node->hub = hub;
	AUTO_LOCK(&hub->lock);
	node->id = ++hub->last_id;
	hub->references++;
	node->next = hub->nodes;
	hub->nodes = node;
	return &node->bus;
}
