/* Implements simulation/followers.h. */

#include "simulation/followers.h"

#include "events/consumer/consumer_private.h"
#include "events/consumer/usage.h"

static struct following {
	struct consumers *consumers;
	bool is_index_queued;
} nodes[NODES];

/* What is outside the nodes, and survives them. */
static struct hash_map received; /* by MODSEQ */
static uint64_t indexed;

static struct error *receive(struct op *op, void *node, const struct consumer_event *event,
	struct consumer_outcome *ret_outcome)
{
	if (((const struct sim_node *)node)->is_down)
		return op_fail(op, ERR_UNAVAILABLE, "the node is dead");
	hash_map_put(&received, slice_of(&event->modseq, sizeof(event->modseq)), node);
	*ret_outcome = (struct consumer_outcome){.delivery = DELIVERY_DONE};
	return NULL;
}

static bool is_index_behind(void *node, struct account_id account)
{
	return ((const struct following *)node)->is_index_queued;
}

/* Like a partial batch, the model waits for the last visit. */
static enum marker_action visit_index(struct op *op, void *node, const struct sweep_visit *visit)
{
	((struct following *)node)->is_index_queued |= visit->reason == VISIT_LAST;
	return MARKER_WAIT;
}

static void committed(void *consumers, struct account_id account, uint64_t modseq)
{
	consumers_committed(consumers, account, modseq);
}

void followers_start(struct sim_world *w, int node)
{
	if (!w->has_followers)
		return;
	struct mail_store *store = w->nodes[node].store;
	struct consumers *consumers = consumers_new(store);
	struct consumer usage;
	usage_consumer(store, &usage);
	usage.delay_ms = 100;
	consumers_add(consumers, &usage);
	consumers_add(consumers,
		&(struct consumer){.name = "hook", .take = receive, .context = &w->nodes[node]});
	consumers->is_prepared = true; /* they start before the first commit */
	/* A later notification makes up for a lost one, so some scenarios have only the sweep. */
	if (w->seed % 5)
		mail_store_listen(store, committed, consumers);

	nodes[node] = (struct following){consumers};
	consumer_config.sweep_interval_ms = 0;
	mail_store_follow(store, is_index_behind, &nodes[node]);
	commit_visit_follower(mail_store_commit(store), &nodes[node], visit_index,
		&consumer_config.sweep_interval_ms);
}

void followers_stop(struct sim_world *w, int node)
{
	if (w->has_followers)
		consumers_free(nodes[node].consumers);
}

void followers_work(struct sim_world *w, int node)
{
	if (!w->has_followers)
		return;
	AUTO_OP(op, "follow");
	struct consumers *consumers = nodes[node].consumers;
	for (size_t i = 0; i < consumers->follower_count; i++) {
		struct backlog *backlog = &consumers->followers[i].backlog;
		struct account_id account;
		struct turn turn;
		if (!backlog->due.count || backlog->due.heap[1]->at > clock_monotonic_ns() ||
			!backlog_take(backlog, &account, NULL))
			continue;
		if (turn_run(&op, &consumers->followers[i], account, &turn))
			turn.end = TURN_FAILED;
		backlog_end_turn(backlog, account, &turn);
	}

	struct account_status status;
	if (nodes[node].is_index_queued &&
		!account_status_get(&op, w->nodes[node].store, w->account, &status)) {
		indexed = MAX_OF(indexed, status.modseq);
		nodes[node].is_index_queued = false;
	}
}

static struct error *check(struct op *op, struct sim_world *w, struct mail_store *store)
{
	struct log_walk log;
	TRY(commit_log_walk(op, mail_store_commit(store), w->account, 0, &log));
	for (const struct log_row *row = log.rows; row < log.rows + log.count; row++) {
		if (!row->row.entry.len)
			continue;
		if (!hash_map_find(&received, slice_of(&row->modseq, sizeof(row->modseq))))
			sim_fail(w, "a commit has not reached the consumer");
		if (row->modseq > indexed)
			sim_fail(w, "a commit has not reached the index");
	}

	struct account_status status;
	struct usage_total usage;
	TRY(account_status_get(op, store, w->account, &status));
	TRY(usage_of_domain(op, store, SLICE("example.org"), &usage));
	if (usage.bytes != status.used_bytes || usage.messages != status.used_count)
		sim_fail(w, "a commit has not reached the usage count");
	return NULL;
}

void followers_check(struct sim_world *w)
{
	if (!w->has_followers)
		return;
	AUTO_OP(op, "check followers");
	struct error *err = check(&op, w, w->nodes[0].store);
	if (err)
		sim_fail(w, "the followers cannot be checked: %s", error_chain(&op.arena, err));
}
