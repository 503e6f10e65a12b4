/* One periodic job writes the heartbeat, publishes trace events, applies the revocations of other
 * nodes, and polls accounts. A poll compares each account's stored MODSEQ with the last one seen,
 * and wakes its sessions if that has changed. Polls are frequent without a working bus and rare
 * with one, and a gap in the notifications causes one at once. So a lost notification delays an
 * update, but does not lose it. */

#include "programs/holdfastd/heartbeat.h"

#include <stdlib.h>

#include "base/periodic.h"
#include "programs/holdfastd/cluster_settings.h"
#include "programs/runtime/app_settings.h"
#include "programs/runtime/storage.h"
#include "base/clock.h"
#include "node/clock_guard.h"
#include "base/hash_map.h"
#include "base/health.h"
#include "base/log.h"
#include "base/metric.h"
#include "storage/cluster/roster.h"
#include "storage/commit/sweep.h"
#include "storage/cluster/trail.h"
#include "storage/engine/site_orders.h"
#include "storage/engine/sites.h"
#include "mta/queue/manage.h"
#include "net/session/session.h"
#include "net/session/watch.h"
#include "storage/schema/cluster.h"
#include "users/auth/guess_limit.h"
#include "users/auth/known_clients.h"
#include "users/directory/account.h"

METRIC_COUNTER(
	polls, "watched_account_polls_total", "Polls of the MODSEQ of accounts with idle sessions");
METRIC_COUNTER(news, "watched_account_news_total", "Polls that found another node's commit");
METRIC_COUNTER(hints, "watched_account_hints_total",
	"Notifications of other nodes' commits received from the bus");
METRIC_COUNTER(failures, "watched_account_failures_total", "Polls that failed");

HEALTH_SIGNAL(announce_health, HEALTH_NODES, 3,
	"this node keeps failing to write its heartbeat, so it is listed as silent; check the row "
	"store");
HEALTH_SIGNAL(ended_health, HEALTH_NODES, 10,
	"this node keeps failing to read what other nodes did, so IDLE is late and sessions of "
	"disabled users stay open; check the row store");

#define ANNOUNCE_EVERY_NS (5 * NS_PER_S)
/* The deadline of one poll. The next round repeats what it missed. */
#define POLL_TIMEOUT_NS NS_PER_S
#define POLLED_TOGETHER 64
#define RARE_POLL_MS UINT64_C(300000)
/* The interval of polls while the bus works, but some changes may come without a notification. */
#define WARY_POLL_MS UINT64_C(15000)
/* A dated revocation may become visible this long after its timestamp, so each read goes back that
 * far. */
#define REVOCATION_LATE_US (10 * US_PER_S)

struct heartbeat {
	struct mail_store *store;
	struct bus *bus;
	const struct auth_backend *auth;
	struct op node_op; /* its arena holds the strings of `node` */
	struct node_info node;
	struct hash_map seen; /* account -> struct seen */
	struct roster roster;
	uint64_t announce_ns, polled_ns, ended_ns;
	uint64_t published;      /* the trace events published so far */
	struct hash_map cursors; /* the positions that node_take_ended() keeps */
	uint64_t ended_us;       /* dated revocations have been read up to this time */
	struct hash_map ended;   /* kind and account -> time of the last applied request */
	struct periodic job;
	bool has_node_without_bus; /* another live node lacks the bus */
	bool has_unpolled;         /* the last round could not read an account */
	atomic_bool has_missed;    /* notifications were lost: poll all accounts */
	struct mutex lock;         /* guards `queue` */
	struct queue *queue;
};

struct seen {
	uint64_t modseq;
	bool is_watched; /* a session subscribes to the account in this round */
};

/* Records the account's MODSEQ. Returns true if it has changed since the last poll, or this is the
 * first poll. */
static bool has_moved(struct heartbeat *heartbeat, struct slice key, uint64_t modseq)
{
	struct seen *seen = hash_map_find(&heartbeat->seen, key);
	if (!seen) {
		seen = HEAP_NEW(struct seen);
		hash_map_put(&heartbeat->seen, key, seen);
	}
	bool moved = seen->modseq != modseq;
	*seen = (struct seen){.modseq = modseq, .is_watched = true};
	return moved;
}

/* Polls at most POLLED_TOGETHER accounts. Returns false, without waking any session, if one cannot
 * be read. */
static bool poll_accounts(
	struct heartbeat *heartbeat, const struct account_id *accounts, size_t count)
{
	AUTO_OP(op, "poll");
	uint64_t modseqs[POLLED_TOGETHER];
	op.defers_takeover = true;
	op.deadline_ns = clock_monotonic_ns() + POLL_TIMEOUT_NS;
	struct error *err = commit_stored_modseqs(
		&op, mail_store_commit(heartbeat->store), accounts, count, modseqs);
	metric_add(&polls, (int64_t)count);
	if (err) {
		metric_add(&failures, 1);
		heartbeat->has_unpolled |= count == 1;
		log_debug(&op, "poll-failed", FIELD_ERROR(&op, err));
		return false;
	}
	for (size_t i = 0; i < count; i++)
		if (has_moved(heartbeat, ID_SLICE(accounts[i]), modseqs[i])) {
			metric_add(&news, 1);
			watch_wake(ID_SLICE(accounts[i]));
		}
	return true;
}

/* Forgets the accounts that no session subscribes to any more. */
static void forget_unwatched(struct heartbeat *heartbeat, struct arena *arena)
{
	struct slice *gone = ARENA_ARRAY(arena, struct slice, heartbeat->seen.count + 1);
	size_t count = 0;
	struct hash_cursor cursor = {0};
	struct slice key;
	void *value;
	while (hash_map_next(&heartbeat->seen, &cursor, &key, &value)) {
		struct seen *seen = value;
		if (!seen->is_watched)
			gone[count++] = arena_dup(arena, key);
		seen->is_watched = false;
	}
	for (size_t i = 0; i < count; i++)
		free(hash_map_remove(&heartbeat->seen, gone[i]));
}

/* If the batch fails, polls its accounts singly, so that one unreadable account does not hide the
 * changes of the others. */
static void poll_group(struct heartbeat *heartbeat, const struct account_id *accounts, size_t count)
{
	if (poll_accounts(heartbeat, accounts, count) || count == 1)
		return;
	for (size_t i = 0; i < count && !heartbeat->job.is_stopping; i++)
		poll_accounts(heartbeat, &accounts[i], 1);
}

static void end_sessions(struct heartbeat *heartbeat);

static void poll_all(struct heartbeat *heartbeat)
{
	AUTO_OP(op, "poll");
	struct slice *keys;
	size_t key_count, count = 0;
	heartbeat->has_unpolled = false;
	watch_keys(&op.arena, &keys, &key_count);
	struct account_id *accounts = ARENA_ARRAY(&op.arena, struct account_id, key_count + 1);
	for (size_t i = 0; i < key_count; i++)
		count += uuid_from_slice(keys[i], &accounts[count].uuid);
	for (size_t at = 0; at < count && !heartbeat->job.is_stopping; at += POLLED_TOGETHER) {
		poll_group(heartbeat, &accounts[at], MIN_OF(count - at, (size_t)POLLED_TOGETHER));
		/* A long round must not delay a revocation. */
		if (clock_monotonic_ns() - heartbeat->ended_ns >= app_config.poll_ms * NS_PER_MS)
			end_sessions(heartbeat);
	}
	forget_unwatched(heartbeat, &op.arena);
}

/* Tells the sweep which part of the dirty markers is this node's, and compares the settings. */
static struct error *share_sweep(struct op *op, struct heartbeat *heartbeat)
{
	struct engine *engine = mail_store_engine(heartbeat->store);
	struct roster *roster = &heartbeat->roster;
	struct node_info *nodes;
	size_t count;
	if (!engine->is_shared)
		return NULL;
	op->deadline_ns = clock_monotonic_ns() + POLL_TIMEOUT_NS;
	TRY(node_list(op, engine, &nodes, &count));
	cluster_settings_check(op, &heartbeat->node, nodes, count);
	roster_update(roster, &heartbeat->node, nodes, count, clock_monotonic_ns());
	commit_share_sweep(mail_store_commit(heartbeat->store),
		cluster_settings_share_sweep(op, &heartbeat->node, nodes, count, roster));

	bool has_node_without_bus = false;
	uint64_t lag_us;
	for (size_t i = 0; i < count; i++)
		has_node_without_bus |=
			nodes[i].lacks_bus && roster_is_live(roster, nodes[i].id, &lag_us);
	if (has_node_without_bus != heartbeat->has_node_without_bus)
		heartbeat->has_missed = true;
	heartbeat->has_node_without_bus = has_node_without_bus;
	return NULL;
}

void heartbeat_count_queue(struct heartbeat *heartbeat, struct queue *queue)
{
	if (!heartbeat)
		return;
	AUTO_LOCK(&heartbeat->lock);
	heartbeat->queue = queue;
}

static uint64_t unreplicated_in_queue(struct heartbeat *heartbeat)
{
	AUTO_LOCK(&heartbeat->lock);
	return heartbeat->queue ? queue_count_unreplicated(heartbeat->queue) : 0;
}

static void announce(struct heartbeat *heartbeat)
{
	AUTO_OP(op, "announce");
	uint64_t now_ns = clock_monotonic_ns();
	if (now_ns < heartbeat->announce_ns)
		return;
	heartbeat->announce_ns = now_ns + ANNOUNCE_EVERY_NS;
	op.deadline_ns = now_ns + POLL_TIMEOUT_NS;
	const struct replication_backlog backlog =
		commit_backlog(mail_store_commit(heartbeat->store));
	heartbeat->node.replication_lag_us = backlog.lag_us;
	heartbeat->node.unreplicated_messages = backlog.messages + unreplicated_in_queue(heartbeat);
	const bool collects =
		app_config.role != ROLE_FRONT && !storage_gc_is_stuck && clock_is_trusted();
	heartbeat->node.collect_ms = collects ? storage_gc_interval_ms : 0;
	heartbeat->node.lacks_bus = !heartbeat->bus->reaches_others || !bus_is_live(heartbeat->bus);
	struct error *err =
		node_announce(&op, mail_store_engine(heartbeat->store), &heartbeat->node);
	if (!err)
		err = share_sweep(&op, heartbeat);
	health_record(&announce_health, &op, err);
	if (err)
		log_debug(&op, "announce-failed", FIELD_ERROR(&op, err));
}

/* Publishes new trace events. After a failure, the next call includes them again. */
static struct error *publish_events(struct op *op, struct heartbeat *heartbeat)
{
	struct engine *engine = mail_store_engine(heartbeat->store);
	if (!engine->is_shared)
		return NULL;
	op->deadline_ns = clock_monotonic_ns() + POLL_TIMEOUT_NS;
	struct error *err = trail_publish(
		op, engine, heartbeat->node.id, heartbeat->node.name, &heartbeat->published);
	if (err)
		log_debug(op, "steps-untold", FIELD_ERROR(op, err));
	return err;
}

static struct error *unlock(
	struct op *op, const struct auth_backend *auth, const struct ended_account *request)
{
	const struct account_id account = {request->account};
	struct slice address;
	TRY(account_address(op, auth->accounts, account, &address));
	known_client_add(account, arena_cstr(&op->arena, request->client));
	guess_forget(op, auth, address);
	return NULL;
}

/* Applies a revocation or an unlock from another node. A revocation ends the sessions that began
 * before `before_ns`. Returns false if an unlock has failed. */
static bool apply_request(struct op *op, const struct heartbeat *heartbeat,
	const struct ended_account *request, uint64_t before_ns)
{
	struct error *err = request->is_unlock ? unlock(op, heartbeat->auth, request) : NULL;
	if (err)
		log_debug(op, "ended-unknown", FIELD_ERROR(op, err));
	if (!request->is_unlock)
		(void)session_disconnect_account(request->account, before_ns);
	return !err;
}

/* The revocation was made before it was read, so every session that it must end began before now,
 * whatever the other node's clock says. */
static struct error *apply_numbered(struct op *op, struct heartbeat *heartbeat)
{
	struct ended_account *ended;
	size_t count;
	TRY(node_take_ended(
		op, mail_store_engine(heartbeat->store), &heartbeat->cursors, &ended, &count));
	const uint64_t now_ns = clock_monotonic_ns();
	for (size_t i = 0; i < count; i++)
		(void)apply_request(op, heartbeat, &ended[i], now_ns);
	return NULL;
}

/* Applies the requests that are ordered by a timestamp, which nodes write below feature level 9. */
static struct error *apply_dated(struct op *op, struct heartbeat *heartbeat)
{
	const uint64_t now_us = clock_realtime_us(), now_ns = clock_monotonic_ns();
	struct ended_account *ended;
	size_t count;
	TRY(node_find_ended(op, mail_store_engine(heartbeat->store),
		heartbeat->ended_us - REVOCATION_LATE_US, &ended, &count));
	heartbeat->ended_us = now_us;
	for (size_t i = 0; i < count; i++) {
		struct slice key = key_id_row(&op->arena, ended[i].is_unlock, ended[i].account);
		void *applied = (void *)(uintptr_t)ended[i].at_us;
		const uint64_t age_ns = (now_us - MIN_OF(ended[i].at_us, now_us)) * 1000;
		/* Apply each revocation only once. If its node's clock is ahead, even sessions that
		 * begin now would look older than it. */
		if (hash_map_find(&heartbeat->ended, key) != applied &&
			apply_request(op, heartbeat, &ended[i], now_ns - MIN_OF(age_ns, now_ns)))
			hash_map_put(&heartbeat->ended, key, applied);
	}
	return NULL;
}

/* Ends the sessions of users whom another node has disabled, removed or given a new password, and
 * follows its unlocks. */
static void end_sessions(struct heartbeat *heartbeat)
{
	AUTO_OP(op, "ended");
	if (!mail_store_engine(heartbeat->store)->is_shared)
		return;
	/* After an outage of the store there is more to read, so allow more time. */
	const bool is_behind = clock_realtime_us() > heartbeat->ended_us + NODE_ENDED_PERIOD_US;
	op.deadline_ns = clock_monotonic_ns() + (is_behind ? 10 : 1) * POLL_TIMEOUT_NS;
	struct error *err = apply_numbered(&op, heartbeat);
	if (!err)
		err = apply_dated(&op, heartbeat);
	heartbeat->ended_ns = clock_monotonic_ns();
	health_record(&ended_health, &op, err);
	if (err)
		log_debug(&op, "ended-unknown", FIELD_ERROR(&op, err));
}

/* A node that starts has no sessions for the earlier revocations to end. After a failure, the first
 * poll applies them all, which only makes some clients reconnect. */
static void skip_earlier_revocations(struct heartbeat *heartbeat)
{
	AUTO_OP(op, "ended");
	struct engine *engine = mail_store_engine(heartbeat->store);
	op.deadline_ns = clock_monotonic_ns() + POLL_TIMEOUT_NS;
	struct error *err =
		engine->is_shared ? node_skip_ended(&op, engine, &heartbeat->cursors) : NULL;
	if (err)
		log_debug(&op, "ended-unknown", FIELD_ERROR(&op, err));
}

/* ---- Callbacks of the bus ---- */

/* Wakes the account's sessions. `seen` is not updated, so the next poll still finds the change if
 * the notification has arrived before the rows are readable here. */
static void on_notification(void *context, const struct bus_notification *hint)
{
	metric_add(&hints, 1);
	watch_wake(ID_SLICE(hint->account));
}

static void on_gap(void *context)
{
	struct heartbeat *heartbeat = context;
	heartbeat->has_missed = true;
	periodic_wake(&heartbeat->job);
}

static void subscribe_on_bus(void *context, struct slice key, bool is_watched)
{
	struct heartbeat *heartbeat = context;
	struct account_id account;
	if (!uuid_from_slice(key, &account.uuid))
		return;
	if (is_watched)
		bus_watch(heartbeat->bus, account);
	else
		bus_unwatch(heartbeat->bus, account);
}

/* ---- The thread ---- */

static uint64_t poll_interval_ms(const struct heartbeat *heartbeat)
{
	uint64_t interval_ms = app_config.bus_poll_ms;
	if (!heartbeat->bus->reaches_others || !bus_is_live(heartbeat->bus))
		return app_config.poll_ms;
	/* Polls are more frequent if notifications may be missing. Another data centre may have its
	 * own bus, or its rows may arrive after their notification. A failed poll may have been the
	 * one that was to make up for lost notifications. */
	if (!interval_ms)
		interval_ms = !site_is_alone(mail_store_engine(heartbeat->store)) ||
					      heartbeat->has_unpolled ||
					      heartbeat->has_node_without_bus
				      ? WARY_POLL_MS
				      : RARE_POLL_MS;
	return MAX_OF(interval_ms, app_config.poll_ms);
}

static void poll_if_due(struct heartbeat *heartbeat)
{
	bool has_missed = atomic_exchange(&heartbeat->has_missed, false);
	uint64_t now_ns = clock_monotonic_ns();
	bool is_due = now_ns - heartbeat->polled_ns >= poll_interval_ms(heartbeat) * NS_PER_MS;
	if (!mail_store_engine(heartbeat->store)->is_shared || (!has_missed && !is_due))
		return;
	poll_all(heartbeat);
	heartbeat->polled_ns = now_ns;
}

static struct error *exchange_changes(struct op *op, void *heartbeat, uint64_t *ret_pause_ns)
{
	announce(heartbeat);
	struct error *err = publish_events(op, heartbeat);
	end_sessions(heartbeat);
	poll_if_due(heartbeat);
	*ret_pause_ns = app_config.poll_ms * NS_PER_MS;
	/* A temporary error is not this job's failure, because the heartbeat's own finding reports
	 * an outage of the store. */
	return error_is_temporary(err) ? &periodic_not_due : err;
}

struct heartbeat *heartbeat_start(struct mail_store *store, struct bus *bus,
	const struct auth_backend *auth, const struct node_info *node)
{
	struct heartbeat *heartbeat = HEAP_NEW(struct heartbeat);
	heartbeat->store = store;
	heartbeat->bus = bus;
	heartbeat->auth = auth;
	op_init(&heartbeat->node_op, "node");
	struct arena *arena = &heartbeat->node_op.arena;
	heartbeat->node = (struct node_info){.id = node->id,
		.name = arena_dup(arena, node->name),
		.host = arena_dup(arena, node->host),
		.datacenter = arena_dup(arena, node->datacenter),
		.version = arena_dup(arena, node->version),
		.started_us = node->started_us,
		.followers = arena_dup(arena, node->followers),
		.settings = node->settings};
	commit_share_sweep(mail_store_commit(store),
		(struct sweep_share){.keeps_markers = mail_store_engine(store)->is_shared});
	heartbeat->ended_us = node->started_us;
	skip_earlier_revocations(heartbeat);
	mutex_init(&heartbeat->lock);
	bus_set_watcher(bus, (struct bus_watcher){on_notification, on_gap, heartbeat});
	watch_listen(subscribe_on_bus, heartbeat);
	periodic_start(&heartbeat->job, "heartbeat", 0, exchange_changes, heartbeat);
	return heartbeat;
}

void heartbeat_stop(struct heartbeat *heartbeat)
{
	if (!heartbeat)
		return;
	periodic_stop(&heartbeat->job);
	(void)publish_events(&heartbeat->node_op, heartbeat);
	watch_listen(NULL, NULL);
	hash_map_free_values(&heartbeat->seen, free);
	hash_map_done(&heartbeat->ended);
	hash_map_done(&heartbeat->cursors);
	roster_done(&heartbeat->roster);
	mutex_done(&heartbeat->lock);
	op_done(&heartbeat->node_op);
	free(heartbeat);
}
