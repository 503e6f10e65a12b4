/* Checks that no (UIDVALIDITY, UID) pair names two messages, that no acknowledged mail is lost or
 * has its content collected, and that only retried or moved mail appears twice. belongings.c checks
 * what is not mail. */

#include "simulation/failover.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/metric.h"
#include "base/world.h"
#include "storage/blob/blob_inline.h"
#include "storage/cluster/catch_up.h"
#include "storage/commit/homes.h"
#include "storage/engine/site_orders.h"
#include "mail/gc/gc.h"
#include "mail/merge/merge.h"
#include "mail/repair/repair.h"
#include "testing/maintenance.h"
#include "simulation/belongings.h"
#include "simulation/fibers.h"
#include "simulation/worlds.h"
#include "testing/engine_model.h"

#define ACCOUNTS 2
#define CLIENTS 4
#define MAILS 120
#define CONTENT_AGE_MS 1500
#define GRACE_US (6 * US_PER_S)
/* How long a commit sends only its own log rows after a write at the fallback level. */
#define FALLBACK_NS (5 * NS_PER_S)
#define ATTEMPTS 200

/* The last one is created by clients, on either side of a cut. */
static const struct slice paths[] = {
	SLICE_INIT("INBOX"), SLICE_INIT("Archive"), SLICE_INIT("Late")};

struct mail {
	int account;
	char content[64];
	bool is_acknowledged;
	bool is_everywhere; /* acknowledged at each_quorum while both data centres were in */
	bool was_retried, was_moved, was_expunged;
	unsigned found;
};

static struct {
	struct sim_world *world;
	struct account_id accounts[ACCOUNTS];
	struct accounts *directories[NODES];
	struct mail mails[MAILS];
	int mail_count;
	struct hash_map uids; /* account, path, UIDVALIDITY, UID -> struct mail */
	bool has_failed_over, is_one_lost, is_settled;
	int running; /* fibers but the director */
} sim;

static bool works(struct op *op, const char *what, const struct error *err)
{
	if (err)
		sim_fail(sim.world, "%s: %s", what, error_chain(&op->arena, err));
	return !err;
}

/* During faults an operation may fail, but nothing is damaged. */
static bool tries(struct op *op, const char *what, const struct error *err)
{
	if (err && (err->kind == ERR_CORRUPT || err->kind == ERR_INTERNAL))
		works(op, what, err);
	return !err;
}

static void note_uid(
	int account, size_t path, uint32_t uidvalidity, uint32_t uid, struct mail *mail)
{
	const uint32_t key[] = {(uint32_t)account, (uint32_t)path, uidvalidity, uid};
	const struct mail *before = hash_map_put(&sim.uids, slice_of(key, sizeof(key)), mail);
	if (before && before != mail)
		sim_fail(
			sim.world, "UID %u of UIDVALIDITY %u names two messages", uid, uidvalidity);
}

static struct mail *mail_of(struct slice content)
{
	for (int i = 0; i < sim.mail_count; i++)
		if (slice_equal(content, slice_from_cstr(sim.mails[i].content)))
			return &sim.mails[i];
	sim_fail(sim.world, "a message has bytes that nobody delivered");
	return NULL;
}

/* ---- Clients ---- */

/* NULL while it is down. The caller counts itself as busy there. */
static struct sim_node *enter_node(void)
{
	struct sim_node *node = &sim.world->nodes[sim_below(NODES)];
	node->busy += !node->is_down;
	return node->is_down ? NULL : node;
}

static int64_t uncertain_commits(void)
{
	return metric_value(metric_find("holdfast_commit_uncertain_total"));
}

static bool deliver_once(struct sim_node *node, struct mail *mail, size_t path)
{
	AUTO_OP(op, "deliver");
	char key[IDEMPOTENCY_KEY_SIZE] = {0};
	struct append_result result;
	const struct append_request request = {.account = sim.accounts[mail->account],
		.path = paths[path],
		.content = slice_from_cstr(mail->content),
		.once_key = slice_of(key, sizeof(key))};
	uint64_t begun_ns = clock_boottime_ns();
	bool was_settled = sim.is_settled;
	int64_t uncertain = uncertain_commits();
	snprintf(key, sizeof(key), "%d", (int)(mail - sim.mails));
	if (!tries(&op, "a delivery", mailbox_append(&op, node->store, &request, &result)) ||
		node->is_down)
		return false;
	mail->is_acknowledged = true;
	/* The node itself repeats a commit of unknown outcome if the account has a new generation.
	 */
	mail->was_retried |= sim.has_failed_over && uncertain != uncertain_commits();
	mail->is_everywhere = was_settled && sim.is_settled &&
			      !sites_wrote_locally_since(node->engine->sites,
				      begun_ns - MIN_OF(begun_ns, FALLBACK_NS));
	note_uid(mail->account, path, result.uidvalidity, result.uid, mail);
	return true;
}

static void deliver(void)
{
	if (sim.mail_count == MAILS)
		return;
	struct mail *mail = &sim.mails[sim.mail_count];
	size_t path = sim_below(ARRAY_SIZE(paths));
	mail->account = (int)sim_below(ACCOUNTS);
	snprintf(mail->content, sizeof(mail->content), "Subject: %d\r\n\r\nmail\r\n",
		sim.mail_count++);
	for (int attempt = 0; attempt < 4 && sim.world->clients_left; attempt++) {
		struct sim_node *node = enter_node();
		if (!node)
			continue;
		mail->was_retried = attempt > 0;
		bool is_done = deliver_once(node, mail, path);
		node->busy--;
		if (is_done)
			return;
		clock_sleep_ns(sim_below(300) * NS_PER_MS);
	}
}

/* Each takeover skips a million UIDs, and a scenario assigns far fewer. */
static uint32_t choose_uid(uint32_t uidnext)
{
	const uint32_t jump = 1000000;
	const uint32_t base = uidnext > jump ? sim_below(uidnext / jump + 1) * jump : 0;
	return base + 1 + sim_below(uidnext % jump);
}

/* Looks at one message, and perhaps changes it. */
static void use_mailbox(struct op *op, struct mail_store *store)
{
	int account = (int)sim_below(ACCOUNTS);
	struct account_id id = sim.accounts[account];
	size_t path = sim_below(ARRAY_SIZE(paths)), count;
	struct mailbox_status from, to;
	struct message *messages;
	struct slice content;
	struct uid_set uids = {.arena = &op->arena};
	struct error *err = mailbox_find(op, store, id, paths[path], &from);
	if (err && err->kind == ERR_NOT_FOUND)
		err = mailbox_create(op, store, id, paths[path], 0, NULL);
	else if (!err)
		uid_set_add(&uids, choose_uid(from.uidnext));
	if (!tries(op, "a folder", err) || !uids.count ||
		!tries(op, "a read",
			mailbox_messages(op, store, id, from.id, &uids, &messages, &count)) ||
		!count)
		return;
	/* A copy, or a generation that has been replaced, may list mail that has been deleted. */
	messages->is_expunged = true;
	err = message_content(op, store, messages, 0, UINT64_MAX, &content);
	struct mail *mail = tries(op, "content", err) ? mail_of(content) : NULL;
	if (!mail)
		return;
	note_uid(account, path, from.uidvalidity, messages->uid, mail);
	unsigned draw = sim_below(6);
	if (draw == 0) {
		mail->was_expunged = true;
		tries(op, "an expunge",
			mailbox_expunge(
				op, store, id, from.id, &uids, false, &(struct expunge_result){0}));
	} else if (draw < 3 &&
		   tries(op, "a folder", mailbox_find(op, store, id, paths[!path], &to))) {
		mail->was_moved = true;
		tries(op, "a move",
			mailbox_move(
				op, store, id, from.id, &uids, to.id, &(struct copy_result){0}));
	} else {
		const struct slice keyword = SLICE("mark");
		const struct flag_change change = {
			.mode = FLAGS_ADD, .keywords = &keyword, .keyword_count = 1};
		tries(op, "a flag change",
			mailbox_change_flags(
				op, store, id, from.id, &uids, &change, &(struct flag_result){0}));
	}
}

static void client_run_anywhere(void *argument)
{
	(void)argument;
	for (; sim.world->clients_left; clock_sleep_ns(sim_below(1200) * NS_PER_MS)) {
		AUTO_OP(op, "client");
		struct sim_node *node = sim_below(3) ? enter_node() : NULL;
		if (!node) {
			deliver();
			continue;
		}
		use_mailbox(&op, node->store);
		node->busy--;
	}
	sim.running--;
}

static void owner_run_anywhere(void *argument)
{
	(void)argument;
	for (; sim.world->clients_left; clock_sleep_ns(sim_below(600) * NS_PER_MS)) {
		AUTO_OP(op, "owner");
		struct sim_node *node = enter_node();
		if (!node)
			continue;
		belongings_use(sim.world, &op, sim.directories[node - sim.world->nodes]);
		node->busy--;
	}
	sim.running--;
}

/* ---- Nodes ---- */

static void start_node(int number)
{
	struct sim_node *node = &sim.world->nodes[number];
	sim.world->blobs[number] = blob_inline_new(
		blob_engine_new(node->engine), node->engine, number ? BLOB_INLINE_MAX : 0);
	node->store = mail_store_new(node->engine, node->ledger, sim.world->blobs[number]);
	mail_repair_attach(node->store);
	mail_merge_attach(node->store);
	sim.directories[number] = accounts_new(node->store);
	world_set_node_down(sim.world, number, false);
	node->is_down = false;
}

static void stop_node(int number)
{
	struct sim_node *node = &sim.world->nodes[number];
	node->is_down = true;
	world_set_node_down(sim.world, number, true);
	while (node->busy)
		clock_sleep_ns(5 * NS_PER_MS);
	accounts_free(sim.directories[number]);
	mail_store_free(node->store);
	blob_store_close(sim.world->blobs[number]);
}

static void work_once(struct op *op, int number)
{
	struct sim_node *node = &sim.world->nodes[number];
	bool is_pending;
	world_work(sim.world, number);
	mail_store_work(op, node->store);
	if (node->engine->has_remote_datacenters)
		tries(op, "catching up", catch_up_once(op, node->engine, &is_pending));
}

/* What the task `reconcile`, an administrator and garbage collection do. */
static void tend_once(struct op *op, int number)
{
	struct mail_store *store = sim.world->nodes[number].store;
	struct account_id account = sim.accounts[sim_below(ACCOUNTS)];
	struct reconcile_report report;
	size_t removed;
	unsigned draw = sim_below(8);
	if (draw == 0)
		tries(op, "a planned move", account_move(op, store, account, sim_below(2)));
	else if (draw == 1)
		tries(op, "reclaim",
			mail_store_collect_garbage(op, store, GRACE_US, NULL, NULL, &removed));
	else
		tries(op, "reconcile", account_reconcile(op, store, account, &report));
}

static void repeat(void (*step)(struct op *op, int number), unsigned pause_ms)
{
	struct sim_node *node = &sim.world->nodes[fiber_node()];
	for (; sim.world->clients_left; clock_sleep_ns((1 + sim_below(pause_ms)) * NS_PER_MS)) {
		AUTO_OP(op, "background");
		if (node->is_down)
			continue;
		node->busy++;
		step(&op, fiber_node());
		node->busy--;
	}
	sim.running--;
}

static void work_run(void *argument)
{
	(void)argument;
	repeat(work_once, 400);
}

static void tend_run(void *argument)
{
	(void)argument;
	repeat(tend_once, 2000);
}

/* ---- The administrator ---- */

static void pause_a_while(void)
{
	clock_sleep_ns(sim_below(3000) * NS_PER_MS);
	int number = (int)sim_below(4 * NODES);
	if (number >= NODES)
		return;
	stop_node(number);
	start_node(number);
}

static void give_order(int by, enum site_order_kind kind, unsigned site, unsigned heir)
{
	for (int attempt = 0; attempt < ATTEMPTS; attempt++) {
		AUTO_OP(op, "order");
		if (!sites_give_order(&op, sim.world->nodes[by].engine, kind, site, heir))
			return;
		clock_sleep_ns(100 * NS_PER_MS);
	}
	sim_fail(sim.world, "an order cannot be given");
}

static void await_state(unsigned site, enum site_state state)
{
	for (int attempt = 0; attempt < 10 * ATTEMPTS; attempt++) {
		if (sites_get(sim.world->nodes[0].engine->sites, site).state == state &&
			sites_get(sim.world->nodes[1].engine->sites, site).state == state)
			return;
		clock_sleep_ns(100 * NS_PER_MS);
	}
	sim_fail(sim.world, "dc%u never becomes %s", site + 1, site_state_name(state));
}

/* Node n is in site n. With `loses_one`, the link stays cut. */
static void fail_over(int heir, bool loses_one)
{
	struct model *model = sim.world->model;
	bool is_mutual = !loses_one && !sim_below(3);
	model_set_cut(model, true);
	pause_a_while();
	sim.has_failed_over = true;
	sim.is_settled = false;
	give_order(heir, ORDER_FAILOVER, !heir, (unsigned)heir);
	if (is_mutual)
		give_order(!heir, ORDER_FAILOVER, (unsigned)heir, !heir);
	pause_a_while();
	if (loses_one)
		return;
	if (sim_below(2))
		model_drop_late(model);
	model_set_cut(model, false);
	await_state(!heir, SITE_RETURNED);
	await_state((unsigned)heir, is_mutual ? SITE_RETURNED : SITE_IN);
	/* Writes that skip a data centre have ended before the repair begins. */
	clock_sleep_ns(3 * NS_PER_S);
	pause_a_while();
	model_repair(model);
	for (unsigned site = 0; site < 2; site++) {
		give_order(heir, ORDER_REJOINED, site, 0);
		await_state(site, SITE_IN);
	}
	sim.is_settled = true;
}

/* ---- Checks ---- */

static void settle(void)
{
	bool is_waiting = true;
	for (int round = 0; round < 30 && !sim.world->failure[0]; round++) {
		is_waiting = false;
		for (int i = 0; i < NODES * ACCOUNTS; i++) {
			AUTO_OP(op, "settle");
			struct sim_node *node = &sim.world->nodes[i / ACCOUNTS];
			struct reconcile_report report;
			if (node->is_down)
				continue;
			work_once(&op, i / ACCOUNTS);
			struct error *err = account_reconcile(
				&op, node->store, sim.accounts[i % ACCOUNTS], &report);
			if (round > 2 && works(&op, "reconcile after healing", err))
				is_waiting |= report.is_waiting;
		}
		clock_sleep_ns(4 * NS_PER_S);
	}
	if (is_waiting)
		sim_fail(sim.world, "a merge is still waiting after healing");
}

static void check_folder(
	struct op *op, struct mail_store *store, int account, const struct mailbox_status *folder)
{
	struct uid_set all = {.arena = &op->arena};
	struct message *messages;
	size_t count;
	uid_set_add_range(&all, 1, UINT32_MAX);
	if (!works(op, "a listing",
		    mailbox_messages(
			    op, store, sim.accounts[account], folder->id, &all, &messages, &count)))
		return;
	if (count != folder->messages)
		sim_fail(sim.world, "a folder counts %u messages and lists %zu", folder->messages,
			count);
	for (size_t i = 0; i < count; i++) {
		struct slice content;
		struct error *err =
			message_content(op, store, &messages[i], 0, UINT64_MAX, &content);
		/* Content that only the lost data centre had. */
		if (err && sim.is_one_lost)
			continue;
		struct mail *mail =
			works(op, "content after healing", err) ? mail_of(content) : NULL;
		for (size_t path = 0; mail && path < ARRAY_SIZE(paths); path++)
			if (slice_equal(paths[path], folder->path))
				note_uid(account, path, folder->uidvalidity, messages[i].uid, mail);
		if (mail)
			mail->found++;
	}
}

static void check_mail(struct mail_store *store)
{
	AUTO_OP(op, "check");
	for (int i = 0; i < sim.mail_count; i++)
		sim.mails[i].found = 0;
	for (int account = 0; account < ACCOUNTS; account++) {
		struct mailbox_list list = {0};
		works(&op, "the folders", mailbox_list(&op, store, sim.accounts[account], &list));
		for (size_t i = 0; i < list.count; i++)
			check_folder(&op, store, account, &list.items[i]);
	}
	for (int i = 0; i < sim.mail_count; i++) {
		const struct mail *mail = &sim.mails[i];
		bool must_survive = sim.is_one_lost ? mail->is_everywhere : mail->is_acknowledged;
		if (!mail->found && must_survive && !mail->was_expunged)
			sim_fail(sim.world, "acknowledged mail %d is lost", i);
		if (mail->found > 1 &&
			!(sim.has_failed_over && (mail->was_retried || mail->was_moved)))
			sim_fail(sim.world, "mail %d is there %u times", i, mail->found);
	}
}

static void check_node(struct sim_node *node)
{
	AUTO_OP(op, "check");
	size_t removed;
	check_mail(node->store);
	for (int i = 0; i < ACCOUNTS; i++) {
		struct account_homes homes;
		if (works(&op, "the homes",
			    homes_read(&op, node->engine, sim.accounts[i], READ_NORMAL, &homes)) &&
			!homes_are_settled(node->engine->sites, &homes))
			sim_fail(sim.world, "an old generation is left");
	}
	works(&op, "reclaim",
		mail_store_collect_garbage(&op, node->store, GRACE_US, NULL, NULL, &removed));
	check_mail(node->store);
	if (!sim.is_one_lost)
		belongings_check(
			sim.world, sim.directories[node - sim.world->nodes], sim.has_failed_over);
}

static void direct_run(void *argument)
{
	struct sim_world *w = argument;
	int survivor = (int)sim_below(NODES);
	for (unsigned round = 1 + sim_below(2); round > 0 && !w->failure[0]; round--) {
		pause_a_while();
		if (sim_below(5)) {
			fail_over((int)sim_below(NODES), false);
			continue;
		}
		model_set_cut(w->model, true);
		pause_a_while();
		model_set_cut(w->model, false);
	}
	pause_a_while();
	sim.is_one_lost = !sim_below(3);
	if (sim.is_one_lost && sim_below(2))
		fail_over(survivor, true);
	w->clients_left = 0;
	while (sim.running)
		clock_sleep_ns(100 * NS_PER_MS);
	world_set_faults(w, false);
	if (sim.is_one_lost) {
		sim.has_failed_over = true;
		model_set_cut(w->model, true);
		stop_node(!survivor);
		stop_node(survivor);
		world_keep_only(w, survivor);
		start_node(survivor);
	}
	model_drop_late(w->model);
	settle();
	for (int i = 0; i < NODES && !w->failure[0]; i++)
		if (!w->nodes[i].is_down)
			check_node(&w->nodes[i]);
	/* Without hints, each data centre must have everything by now. */
	model_set_cut(w->model, true);
	for (int i = 0; i < NODES && !w->failure[0] && !sim.is_one_lost; i++) {
		stop_node(i);
		start_node(i);
		check_mail(w->nodes[i].store);
		belongings_check(w, sim.directories[i], sim.has_failed_over);
	}
}

void failover_scenario(struct sim_world *w, uint64_t seed, int bug)
{
	static const struct model_rates profiles[] = {{0},
		{.lost = 5, .late = 5, .unheard = 5, .refused = 5, .stopped = 10},
		{.lost = 15, .late = 15, .unheard = 7, .refused = 7, .stopped = 30}, {.lost = 50}};
	*w = (struct sim_world){.seed = seed, .clients_left = 1};
	fibers_init(seed, bug);
	/* Not earlier: an id from the real clock would hold all later ones at its time. */
	AUTO_OP(op, "set-up");
	sim.world = w;
	sim.is_settled = true;
	sim.running = CLIENTS + OWNERS + 2 * NODES;
	hash_map_init(&sim.uids);
	commit_settings.tail_entries = 6 + sim_below(12);
	commit_settings.content_age_ms = CONTENT_AGE_MS;
	mail_settings.grace_ms = GRACE_US / 1000;
	world_open_two_centres(w);
	for (int i = 0; i < NODES; i++) {
		if (ledger_open(&op, NULL, &w->nodes[i].ledger))
			abort();
		fibers_set_skew(i, (int64_t)sim_below(2000000) - 1000000);
		start_node(i);
		sim.accounts[i] = belongings_create_owner(w, &op, sim.directories[i], i);
		fiber_start(i, owner_run_anywhere, NULL);
		fiber_start(i, work_run, NULL);
		fiber_start(i, tend_run, NULL);
	}
	for (int i = 0; i < CLIENTS; i++)
		fiber_start(i % NODES, client_run_anywhere, NULL);
	model_set_rates(w->model, &profiles[sim_below(ARRAY_SIZE(profiles))]);
	fiber_start(0, direct_run, w);
	fibers_run();
	if (log_error_count())
		sim_fail(w, "an error was logged although nothing is damaged");
	for (int i = 0; i < NODES; i++) {
		if (!w->nodes[i].is_down)
			stop_node(i);
		ledger_close(w->nodes[i].ledger);
	}
	hash_map_done(&sim.uids);
	world_close(w);
	fibers_done();
}
