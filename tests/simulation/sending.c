#include "simulation/sending.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/world.h"
#include "mail/store/internal.h"
#include "mail/store/transaction.h"
#include "mta/intake/outbox.h"
#include "mta/queue/manage.h"
#include "mta/queue/steps.h"
#include "simulation/fibers.h"
#include "simulation/worlds.h"
#include "users/directory/accounts.h"

#define MAILS 40
#define RECIPIENTS_PER_MAIL 3
#define WORKERS 3
#define LARGE_BYTES KIB(80)
#define SETTLE_NS (20 * NS_PER_S)
#define DRAIN_NS (400 * NS_PER_S)

struct recipient {
	bool is_accepted, is_refused, is_reported, is_listed;
	bool is_redirected; /* its mail goes through the outbox, which may queue it again */
	unsigned arrivals;
};

enum stage { STAGE_FAULTS, STAGE_DEFERRING, STAGE_DRAINING, STAGE_OVER };

static struct {
	struct sim_world *world;
	struct queue *queues[NODES];
	struct delivery_service services[NODES];
	struct account_id account;
	bool has_account;
	struct uuid cut_mail; /* see write_then_cut() */
	const struct engine_ops *plain_ops;
	struct engine_ops cutting_ops;
	enum stage stage;
	uint64_t faults_ns;
	struct uuid ids[MAILS];
	size_t sizes[MAILS];
	struct recipient recipients[MAILS * RECIPIENTS_PER_MAIL];
	int mail_count;
} sim;

static struct recipient *recipient_of(const struct queue_recipient *queued, size_t *ret_index)
{
	uint64_t index;
	if (!slice_parse_u64(
		    slice_range(queued->address, 0, slice_find_char(queued->address, '@')), &index))
		abort();
	*ret_index = index;
	return &sim.recipients[index];
}

/* ---- The remote server ---- */

static struct queue_route route(struct op *op, void *context, struct slice sender,
	struct slice recipient, struct slice name)
{
	return (struct queue_route){
		.destination = slice_from(recipient, slice_find_char(recipient, '@'))};
}

static void arrive(struct sim_node *node, const struct queue_attempt *attempt,
	const struct queue_recipient *queued)
{
	size_t index;
	struct recipient *recipient = recipient_of(queued, &index);
	/* A power failure can lose the marker, which is not synced. */
	bool may_not_know = sim.world->kind == SIM_ATOMIC && node->crashes;
	if (recipient->arrivals++ && !queued->doubt && !may_not_know && !recipient->is_redirected)
		sim_fail(
			sim.world, "recipient %zu got its mail again without a known cause", index);
	if (attempt->content.len != sim.sizes[index / RECIPIENTS_PER_MAIL])
		sim_fail(sim.world, "recipient %zu got other content", index);
}

static void send_group(struct op *op, void *context, struct queue_attempt *attempt)
{
	struct sim_node *node = context;
	struct queue_item *item = attempt->item;
	bool is_calm = sim.stage >= STAGE_DRAINING;
	bool takes[RECIPIENTS_PER_MAIL] = {false}, takes_any = false;
	clock_sleep_ns(sim_below(sim_below(20) || is_calm ? 200 : 5000) * NS_PER_MS);
	attempt->is_destination_down = !is_calm && (sim.stage == STAGE_DEFERRING || !sim_below(5));
	for (size_t i = 0; i < item->recipient_count; i++) {
		struct queue_recipient *queued = &item->recipients[i];
		unsigned draw = is_calm ? 9 : sim_below(10);
		size_t index;
		if (queued->state != QUEUE_PENDING)
			continue;
		queued->reply = SLICE("451 Try again later");
		if (attempt->is_destination_down || node->is_down)
			continue;
		if (!draw) {
			queued->state = QUEUE_FAILED;
			recipient_of(queued, &index)->is_refused = true;
		}
		takes[i] = draw > 5;
		takes_any |= takes[i];
	}
	if (!takes_any || !attempt->may_finish(attempt->context) || node->is_down)
		return;
	bool is_reply_lost = !is_calm && !sim_below(6);
	for (size_t i = 0; i < item->recipient_count; i++) {
		if (!takes[i])
			continue;
		arrive(node, attempt, &item->recipients[i]);
		if (is_reply_lost)
			item->recipients[i].doubt = DOUBT_LOST_REPLY;
		else
			item->recipients[i].state = QUEUE_DELIVERED;
	}
	clock_sleep_ns(sim_below(300) * NS_PER_MS);
}

static bool wants_report(const struct queue_item *item, const struct queue_recipient *recipient)
{
	return recipient->state == QUEUE_FAILED;
}

static struct error *report(
	struct op *op, void *context, const struct queue_item *item, struct slice content)
{
	const struct sim_node *node = context;
	if (node->is_down || (sim.stage == STAGE_FAULTS && !sim_below(4)))
		return op_fail(op, ERR_UNAVAILABLE, "the report cannot be stored");
	for (size_t i = 0, index; i < item->recipient_count; i++) {
		struct recipient *recipient = recipient_of(&item->recipients[i], &index);
		recipient->is_reported |= item->recipients[i].owes_report;
		if (item->recipients[i].owes_report && !recipient->is_refused)
			sim_fail(sim.world, "recipient %zu was bounced without a refusal", index);
	}
	return NULL;
}

/* ---- Nodes ---- */

/* The write that makes `cut_mail` exist arrives. Its node then hears nothing for two leases. */
static struct error *write_then_cut(struct engine *engine, struct op *op,
	const struct mutation *rows, size_t count, enum engine_durability durability)
{
	struct sim_node *node = &sim.world->nodes[fiber_node()];
	TRY(sim.plain_ops->write(engine, op, rows, count, durability));
	for (const struct mutation *row = rows; row < rows + count; row++) {
		if (row->table != &queue_mail_table || row->is_delete ||
			row->key.ptr[0] != QUEUE_ENVELOPE ||
			!slice_equal(row->partition, key_id(&op->arena, sim.cut_mail)))
			continue;
		uint64_t cut_ns = 2 * queue_config.lease_ms * NS_PER_MS;
		node->stopped_until_ns = clock_monotonic_ns() + cut_ns;
		clock_sleep_ns(cut_ns);
		return op_fail(op, ERR_UNCERTAIN, "the reply was lost");
	}
	return NULL;
}

static void start_node(int number)
{
	struct sim_node *node = &sim.world->nodes[number];
	const struct queue_carrier carrier = {route, send_group, wants_report, report, node, false};
	sim.queues[number] = queue_new(node->store, "node", &carrier);
	sim.services[number].queue = sim.queues[number];
	node->is_down = false;
}

/* Repeats a step on this fiber's node whenever that is up. The queue retries what fails. */
static void repeat(struct error *(*step)(struct op *op, struct queue *queue, bool *ret_has_more),
	enum stage until, uint64_t pause_ms)
{
	struct sim_node *node = &sim.world->nodes[fiber_node()];
	while (sim.stage < until) {
		bool has_more = false;
		if (!node->is_down) {
			AUTO_OP(op, "step");
			node->busy++;
			const struct error *err = step(&op, sim.queues[fiber_node()], &has_more);
			node->busy--;
			if (err && !error_is_outage(err) && err->kind != ERR_NOT_FOUND)
				sim_fail(sim.world, "%s", error_chain(&op.arena, err));
		}
		clock_sleep_ns(
			(has_more ? 1 : pause_ms / 2 + sim_below((unsigned)pause_ms)) * NS_PER_MS);
	}
}

static struct error *keep_step(struct op *op, struct queue *queue, bool *ret_has_more)
{
	world_work(sim.world, fiber_node());
	return queue_keep_leases(op, queue);
}

static struct error *work_step(struct op *op, struct queue *queue, bool *ret_has_more)
{
	struct queue_job *job = queue_take(queue, 0);
	*ret_has_more = job != NULL;
	return job ? queue_work(op, queue, job) : NULL;
}

/* As a delivery does it for a script's redirect. The mail is acknowledged after the commit. */
static struct error *redirect(struct op *op, const struct queue_request *request, int first)
{
	const struct delivery_service *service = &sim.services[fiber_node()];
	struct slice addresses[RECIPIENTS_PER_MAIL];
	const struct outgoing outgoing = {.recipients = addresses,
		.recipient_count = request->target_count,
		.content = request->content};
	struct mail_step step = {.kind = MAIL_SEND};
	struct mail_transaction transaction = {.account = sim.account, .steps = &step, .count = 1};
	for (size_t i = 0; i < request->target_count; i++) {
		addresses[i] = request->targets[i].recipient.address;
		sim.recipients[first + i].is_redirected = true;
	}
	TRY(outgoing_store(op, service, &outgoing, &step.send));
	TRY(mailbox_transact(op, service->store, &transaction));
	for (size_t i = 0; i < request->target_count; i++)
		sim.recipients[first + i].is_accepted = !sim.world->nodes[fiber_node()].is_down;
	if (!sim_below(3))
		sim.cut_mail = step.send.queue_id;
	TRY(outgoing_queue(op, service, sim.account, &step.send, &outgoing));
	return outbox_remove(op, service->store, sim.account, &step.send, 1);
}

/* Stands in for the sweep, which does not find markers from a clock that is a day wrong. */
static struct error *outbox_step(struct op *op, struct queue *queue, bool *ret_has_more)
{
	struct mail_store *store = sim.services[fiber_node()].store;
	if (sim.has_account)
		return drive_intents(op, store, sim.account);
	struct error *err = fiber_node() ? NULL
					 : mail_store_make_account(op, store, sim.account,
						   SLICE("alice@example.org"));
	if (err && err->kind != ERR_EXISTS)
		return err;
	sim.has_account |= !fiber_node();
	return NULL;
}

static struct error *add_step(struct op *op, struct queue *queue, bool *ret_has_more)
{
	struct queue_target targets[RECIPIENTS_PER_MAIL] = {0};
	if (sim.mail_count == MAILS)
		return NULL;
	int mail = sim.mail_count++, first = mail * RECIPIENTS_PER_MAIL;
	sim.sizes[mail] = sim_below(8) ? 10 + sim_below(100) : LARGE_BYTES;
	struct queue_request request = {.id = sim.ids[mail] = uuid_v7(),
		.envelope.sender = SLICE("sender@example.org"),
		.content = slice_of(arena_alloc(&op->arena, sim.sizes[mail]), sim.sizes[mail]),
		.targets = targets,
		.target_count = 1 + sim_below(RECIPIENTS_PER_MAIL)};
	for (size_t i = 0; i < request.target_count; i++)
		targets[i].recipient.address =
			slice_printf(&op->arena, "%zu@%u.example", first + i, sim_below(2));
	if (sim.has_account && !sim_below(3))
		return redirect(op, &request, first);
	TRY(queue_add(op, queue, &request));
	for (size_t i = 0; i < request.target_count; i++)
		sim.recipients[first + i].is_accepted = !sim.world->nodes[fiber_node()].is_down;
	return NULL;
}

static struct error *administer_step(struct op *op, struct queue *queue, bool *ret_has_more)
{
	static const enum queue_action actions[] = {QUEUE_FLUSH, QUEUE_HOLD, QUEUE_RELEASE};
	struct queue_page page = {.limit = MAILS};
	uint64_t recipients;
	if (!sim.mail_count)
		return NULL;
	const struct queue_filter filter = {.id = sim.ids[sim_below((unsigned)sim.mail_count)]};
	return queue_change(
		op, queue, actions[sim_below(ARRAY_SIZE(actions))], &filter, &page, &recipients);
}

static void keep_run(void *argument)
{
	repeat(keep_step, STAGE_OVER, 400);
}

static void scan_run(void *argument)
{
	repeat(queue_scan, STAGE_OVER, 700);
}

static void work_run(void *argument)
{
	repeat(work_step, STAGE_OVER, 500);
}

static void add_run(void *argument)
{
	repeat(add_step, STAGE_DEFERRING,
		sim.faults_ns / NS_PER_MS * sim.world->node_count / MAILS);
}

static void outbox_run(void *argument)
{
	repeat(outbox_step, STAGE_OVER, 4000);
}

static void administer_run(void *argument)
{
	repeat(administer_step, STAGE_DEFERRING, 8000);
}

static void crash(int number)
{
	struct sim_node *node = &sim.world->nodes[number];
	node->is_down = true;
	node->crashes++;
	world_set_node_down(sim.world, number, true);
	queue_begin_stop(sim.queues[number]);
	while (node->busy)
		clock_sleep_ns(50 * NS_PER_MS);
	queue_free(sim.queues[number]);
	clock_sleep_ns(sim_below(6000) * NS_PER_MS);
	world_set_node_down(sim.world, number, false);
	start_node(number);
}

/* Kills the node, stalls it for longer than a lease, or steps its clock by up to a day. */
static void disturb_run(void *argument)
{
	struct sim_node *node = &sim.world->nodes[fiber_node()];
	for (;;) {
		clock_sleep_ns((2000 + sim_below(15000)) * NS_PER_MS);
		if (sim.stage != STAGE_FAULTS)
			return;
		unsigned draw = sim_below(5);
		if (draw < 2)
			crash(fiber_node());
		else if (draw < 4)
			node->stopped_until_ns = clock_monotonic_ns() + sim_below(9000) * NS_PER_MS;
		else
			fibers_set_skew(fiber_node(),
				((int64_t)sim_below(172800) - 86400) * (int64_t)US_PER_S);
	}
}

/* ---- Checking ---- */

static bool is_settled(const struct recipient *recipient)
{
	return !recipient->is_accepted || recipient->arrivals || recipient->is_reported;
}

/* Returns how many recipients are listed. */
static size_t mark_listed(void)
{
	AUTO_OP(op, "list");
	struct queue_page page = {.limit = 7};
	size_t listed = 0;
	do {
		struct queue_item *items;
		size_t count, index;
		page.after = page.next;
		struct error *err = queue_list(
			&op, sim.queues[0], &(struct queue_filter){0}, &page, &items, &count);
		if (err) {
			sim_fail(sim.world, "%s", error_chain(&op.arena, err));
			return 0;
		}
		for (size_t at = 0; at < count; at++)
			for (size_t i = 0; i < items[at].recipient_count; i++, listed++)
				recipient_of(&items[at].recipients[i], &index)->is_listed = true;
	} while (page.next.len);
	return listed;
}

/* Returns the first recipient that is not settled, or -1. */
static int find_unsettled(bool may_be_listed)
{
	for (int i = 0; i < (int)ARRAY_SIZE(sim.recipients); i++)
		if (!is_settled(&sim.recipients[i]) &&
			!(may_be_listed &&
				(sim.recipients[i].is_listed || sim.recipients[i].is_redirected)))
			return i;
	return -1;
}

static void release_all(void)
{
	AUTO_OP(op, "release");
	struct queue_page page = {.limit = MAILS * RECIPIENTS_PER_MAIL};
	uint64_t recipients;
	do {
		page.after = page.next;
		struct error *err = queue_change(&op, sim.queues[0], QUEUE_RELEASE,
			&(struct queue_filter){0}, &page, &recipients);
		if (err) {
			sim_fail(sim.world, "%s", error_chain(&op.arena, err));
			return;
		}
	} while (page.next.len);
}

static void direct_run(void *argument)
{
	struct sim_world *w = sim.world;
	clock_sleep_ns(sim.faults_ns);
	sim.stage = STAGE_DEFERRING;
	w->clients_left = 0;
	clock_sleep_ns(SETTLE_NS);
	world_set_faults(w, false);
	world_settle(w);
	clock_sleep_ns(SETTLE_NS);
	for (int round = 0; round < 10 && find_unsettled(true) >= 0; round++) {
		mark_listed();
		clock_sleep_ns(SETTLE_NS / 4);
	}
	if (find_unsettled(true) >= 0)
		sim_fail(w, "recipient %d is neither delivered, bounced nor queued",
			find_unsettled(true));
	sim.stage = STAGE_DRAINING;
	uint64_t until_ns = clock_monotonic_ns() + DRAIN_NS;
	size_t left;
	int64_t hours_ahead = 48;
	do {
		/* The outbox waits up to an hour, counted from a clock that may have been ahead. */
		hours_ahead += 2;
		for (int i = 0; i < w->node_count; i++)
			fibers_set_skew(i, hours_ahead * 3600 * (int64_t)US_PER_S);
		release_all();
		clock_sleep_ns(SETTLE_NS);
	} while (((left = mark_listed()) || find_unsettled(false) >= 0) &&
		 clock_monotonic_ns() < until_ns);
	if (find_unsettled(false) >= 0)
		sim_fail(w, "recipient %d was never delivered or bounced", find_unsettled(false));
	if (left)
		sim_fail(w, "%zu recipients stay in the queue", left);
	sim.stage = STAGE_OVER;
}

void sending_scenario(struct sim_world *w, uint64_t seed)
{
	*w = (struct sim_world){.seed = seed, .clients_left = 1};
	fibers_init(seed, BUG_NONE);
	sim.world = w;
	sim.faults_ns = (20 + sim_below(130)) * NS_PER_S;
	queue_config = (struct queue_config){.retry_min_ms = 500 + sim_below(3000),
		.retry_max_ms = 15000,
		.lifetime_ms = UINT64_C(100) * 86400 * 1000,
		.lease_ms = 4000,
		.concurrency = WORKERS,
		.destination_concurrency = 2};
	world_open(w);
	sim.account.uuid = uuid_v7();
	sim.plain_ops = w->nodes[0].engine->ops;
	sim.cutting_ops = *sim.plain_ops;
	sim.cutting_ops.write = write_then_cut;
	for (int i = 0; i < w->node_count; i++) {
		AUTO_OP(op, "set-up");
		struct sim_node *node = &w->nodes[i];
		if (ledger_open(&op, NULL, &node->ledger))
			abort();
		node->engine->ops = &sim.cutting_ops;
		w->blobs[i] = blob_engine_new(node->engine);
		node->store = mail_store_new(node->engine, node->ledger, w->blobs[i]);
		sim.services[i] = (struct delivery_service){.accounts = accounts_new(node->store),
			.store = node->store,
			.server_name = "node"};
		outbox_set_finisher(node->store, outgoing_finish, &sim.services[i]);
		start_node(i);
		fiber_start(i, outbox_run, NULL);
		fiber_start(i, keep_run, NULL);
		fiber_start(i, scan_run, NULL);
		fiber_start(i, add_run, NULL);
		fiber_start(i, administer_run, NULL);
		fiber_start(i, disturb_run, NULL);
		for (int worker = 0; worker < WORKERS; worker++)
			fiber_start(i, work_run, NULL);
	}
	world_set_faults(w, true);
	if (w->kind == SIM_CLUSTER)
		fiber_start(0, world_weather, w);
	fiber_start(0, direct_run, NULL);
	fibers_run();
	for (int i = 0; i < w->node_count; i++) {
		w->nodes[i].engine->ops = sim.plain_ops;
		queue_free(sim.queues[i]);
		accounts_free(sim.services[i].accounts);
		mail_store_free(w->nodes[i].store);
		ledger_close(w->nodes[i].ledger);
		blob_store_close(w->blobs[i]);
	}
	world_close(w);
	fibers_done();
}
