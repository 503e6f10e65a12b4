/* Runs the real mailbox code over a failing engine, many clients on one thread, repeatable by seed,
 * and verifies the results against a simple model.
 *
 *   simulation --seed 7 --scenarios 300      300 scenarios from seed 7 on
 *   simulation --queue --scenarios 50        scenarios for the mail queue
 *   simulation --failover --scenarios 50     with failover, return and loss of a data centre
 *   simulation --filing --scenarios 50       whole folders are moved during garbage collection
 *   simulation --sharing --scenarios 50      equal bodies are joined during garbage collection
 *   simulation --planted                     shows that each planted bug is found
 */

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/world.h"
#include "storage/blob/blob_inline.h"
#include "storage/commit/commit.h"
#include "testing/maintenance.h"
#include "simulation/clients.h"
#include "simulation/failover.h"
#include "simulation/fibers.h"
#include "simulation/filing.h"
#include "simulation/followers.h"
#include "simulation/sending.h"
#include "simulation/sharing.h"
#include "simulation/worlds.h"
#include "mail/merge/merge.h"
#include "mail/repair/repair.h"
#include "mail/gc/gc.h"

static struct sim_world world;
static bool is_about_queue, is_about_failover, is_about_filing, is_about_sharing;

static void must(struct error *err)
{
	if (!err)
		return;
	fprintf(stderr, "simulation: cannot be set up: %s\n", err->message);
	exit(2);
}

static void start_node(struct sim_world *w, int number)
{
	struct sim_node *node = &w->nodes[number];
	node->store = mail_store_new(node->engine, node->ledger, w->blobs[number]);
	mail_repair_attach(node->store);
	followers_start(w, number);
	node->is_down = false;
}

static void set_up(struct sim_world *w, void (*open_stores)(struct sim_world *w))
{
	AUTO_OP(op, "set-up");
	open_stores(w);
	w->account.uuid = uuid_v7();
	w->boxes[0] = SLICE("INBOX");
	w->boxes[1] = SLICE("Archive");
	w->boxes[2] = SLICE("Trash");
	/* Small, so that trimming, mapping and waiting happen. */
	commit_settings.tail_entries = 6 + sim_below(12);
	mail_settings.compared_changes = 4 * commit_settings.tail_entries - 12;
	commit_settings.group_changes = 1 + sim_below(6);
	commit_settings.resolve_budget_ms = 20 + sim_below(200);
	for (int i = 0; i < w->node_count; i++) {
		/* Nodes may have different inline limits, and must still read each other's
		 * content. */
		w->blobs[i] = blob_inline_new(blob_engine_new(w->nodes[i].engine),
			w->nodes[i].engine, sim_below(2) ? BLOB_INLINE_MAX : 0);
		must(ledger_open(&op, NULL, &w->nodes[i].ledger));
		fibers_set_skew(i, (int64_t)sim_below(2000000) - 1000000);
		start_node(w, i);
	}
	must(mail_store_make_account(&op, w->nodes[0].store, w->account, SLICE("a@example.org")));
	world_set_faults(w, true);
}

struct worker {
	struct sim_world *world;
	int node;
};

static void work_run(void *argument)
{
	struct worker *worker = argument;
	struct sim_world *w = worker->world;
	while (w->clients_left > 0) {
		struct sim_node *node = &w->nodes[worker->node];
		if (!node->is_down) {
			AUTO_OP(op, "work");
			node->busy++;
			mail_store_work(&op, node->store);
			followers_work(w, worker->node);
			world_work(w, worker->node);
			node->busy--;
		}
		clock_sleep_ns(30 * NS_PER_MS);
	}
}

/* Simulates kill -9: the node's further requests have no effect, and clients get no results from
 * it. Its memory is lost, and its ledger survives. */
static void crash_node(struct sim_world *w, int number)
{
	struct sim_node *node = &w->nodes[number];
	struct ledger_entry *entries;
	size_t count;
	AUTO_OP(op, "crash");
	node->is_down = true;
	node->crashes++;
	w->cut_off += (unsigned)(node->busy + node->contents_besides);
	world_set_node_down(w, number, true);
	ledger_list(&op, node->ledger, &entries, &count);
	/* Operations in progress fail, because the engine is down. */
	while (node->busy)
		clock_sleep_ns(5 * NS_PER_MS);
	followers_stop(w, number);
	mail_store_free(node->store);
	ledger_close(node->ledger);
	must(ledger_open(&op, NULL, &node->ledger));
	for (size_t i = 0; i < count; i++)
		must(ledger_record(&op, node->ledger, &entries[i], 1));
	world_set_node_down(w, number, false);
	start_node(w, number);
}

static void crash_run(void *argument)
{
	struct worker *worker = argument;
	struct sim_world *w = worker->world;
	while (w->clients_left > 0) {
		clock_sleep_ns((20 + sim_below(300)) * NS_PER_MS);
		if (w->clients_left > 0 && sim_below(3) == 0)
			crash_node(w, worker->node);
	}
}

/* Repeatedly stalls the first node while the second collects garbage. The times are scaled down.
 * The grace period still exceeds the maximum content age of a commit plus the clock skew. */
#define CONTENT_AGE_MS 1500
#define GRACE_US (6 * US_PER_S)

static void stop_run(void *argument)
{
	struct sim_world *w = argument;
	while (w->clients_left > 0) {
		clock_sleep_ns((50 + sim_below(400)) * NS_PER_MS);
		w->nodes[0].stopped_until_ns = clock_monotonic_ns() + 20 * NS_PER_S;
		clock_sleep_ns(20 * NS_PER_S);
	}
}

static void janitor_run(void *argument)
{
	struct sim_world *w = argument;
	while (w->clients_left > 0) {
		clock_sleep_ns((500 + sim_below(1000)) * NS_PER_MS);
		struct sim_node *node = &w->nodes[1];
		if (node->is_down)
			continue;
		AUTO_OP(op, "janitor");
		struct audit_report report;
		size_t removed;
		node->busy++;
		/* The next round retries after a failure. */
		struct error *err = mail_store_collect_orphans(&op, node->store, GRACE_US, &report);
		if (!err)
			err = mail_store_collect_garbage(
				&op, node->store, GRACE_US, NULL, NULL, &removed);
		node->busy--;
		(void)err;
	}
}

/* Scrubs the account while it changes. Nothing is damaged, so the scrub must repair nothing. */
static void tend_run(void *argument)
{
	struct worker *worker = argument;
	struct sim_world *w = worker->world;
	const struct repair_scope scope = {0};
	while (w->clients_left > 0) {
		clock_sleep_ns((10 + sim_below(200)) * NS_PER_MS);
		struct sim_node *node = &w->nodes[worker->node];
		if (node->is_down)
			continue;
		AUTO_OP(op, "tend");
		struct account_repair_report solved = {0};
		struct fill_report filled = {0};
		node->busy++;
		/* The next round retries after a failure. */
		struct error *err =
			mail_store_scrub(&op, node->store, w->account, &scope, &solved, &filled);
		node->busy--;
		(void)err;
	}
}

/* Moves the account between the data centres, which no client may notice. */
static void move_run(void *argument)
{
	struct sim_world *w = argument;
	while (w->clients_left > 0) {
		clock_sleep_ns((10 + sim_below(400)) * NS_PER_MS);
		struct sim_node *node = &w->nodes[sim_below((unsigned)w->node_count)];
		if (node->is_down)
			continue;
		AUTO_OP(op, "move");
		node->busy++;
		struct error *err = account_move(&op, node->store, w->account, sim_below(2));
		if (err && !error_is_outage(err))
			sim_fail(w, "a move fails: %s", error_chain(&op.arena, err));
		node->busy--;
	}
}

static void work_until_quiet(struct sim_world *w)
{
	for (int round = 0; round < 40; round++) {
		size_t open = 0;
		for (int i = 0; i < w->node_count; i++) {
			AUTO_OP(op, "heal");
			w->nodes[i].next_refresh_ns = 0;
			if (w->centres > 1)
				world_work(w, i);
			mail_store_work(&op, w->nodes[i].store);
			/* A server takes many turns in a round's time, and tiny pages need them. */
			for (int turn = 0; turn < 20; turn++) {
				commit_apply_pending(
					&op, mail_store_commit(w->nodes[i].store), NULL);
				followers_work(w, i);
			}
			open += ledger_length(w->nodes[i].ledger);
		}
		clock_sleep_ns(2 * NS_PER_S);
		if (round > 18 && !open) /* past the next sweep */
			return;
	}
	sim_fail(w, "the ledger is not empty after healing");
}

/* The age at which the sweep makes its final check of dirty markers and clears them. */
#define NOTES_LAST_NS (3 * 3600 * NS_PER_S)

static void heal(struct sim_world *w)
{
	world_set_faults(w, false);
	/* Some hints arrive only days later. But a paused coordinator gives up before the dirty
	 * markers are cleared, because Cassandra drops requests that are older than its
	 * timeouts. */
	if (sim_below(2))
		world_settle(w);
	work_until_quiet(w);
	world_end_paused(w);
	/* The checks run on the first node, and only the home collects content. */
	if (w->centres > 1) {
		AUTO_OP(op, "move back");
		struct error *err = account_move(&op, w->nodes[0].store, w->account, 0);
		if (err)
			sim_fail(w, "the move back fails: %s", error_chain(&op.arena, err));
	}
	clock_sleep_ns(NOTES_LAST_NS);
	if (!w->failure[0])
		work_until_quiet(w);
}

static void tear_down(struct sim_world *w)
{
	for (int i = 0; i < w->node_count; i++) {
		followers_stop(w, i);
		mail_store_free(w->nodes[i].store);
		ledger_close(w->nodes[i].ledger);
		blob_store_close(w->blobs[i]);
	}
	world_close(w);
}

static void run_scenario(struct sim_world *w, uint64_t seed, int bug)
{
	static struct client clients[CLIENTS_MAX];
	static struct worker workers[NODES];
	*w = (struct sim_world){
		.seed = seed, .subscriptions = -1, .is_spread_out = bug == BUG_NONE};
	w->has_followers = bug == BUG_NONE && seed % 5 < 2;
	fibers_init(seed, bug);
	set_up(w, world_open);
	int count = 2 + (int)sim_below(CLIENTS_MAX - 1);
	w->clients_left = count;
	w->clients_roam = sim_below(2);
	for (int i = 0; i < count; i++) {
		clients[i] = (struct client){.world = w,
			.number = i,
			.node = i % w->node_count,
			.operations = 6 + (int)sim_below(20)};
		fiber_start(clients[i].node, client_run, &clients[i]);
	}
	bool with_crashes = sim_below(2);
	for (int i = 0; i < w->node_count; i++) {
		workers[i] = (struct worker){.world = w, .node = i};
		fiber_start(i, work_run, &workers[i]);
		if (with_crashes)
			fiber_start(i, crash_run, &workers[i]);
		/* Not with planted bugs, whose known seeds must stay valid. */
		if (bug == BUG_NONE && seed % 3 == 0)
			fiber_start(i, tend_run, &workers[i]);
	}
	w->has_shared = bug == BUG_NONE;
	if (w->kind == SIM_CLUSTER)
		fiber_start(0, world_weather, w);
	if (w->centres > 1 && w->is_spread_out && sim_below(2))
		fiber_start(0, move_run, w);
	bool is_wanted = sim_below(4) == 0 || is_planted(BUG_LATE_COMMIT);
	w->has_stops = w->node_count > 1 && is_wanted;
	if (w->has_stops) {
		commit_settings.content_age_ms = CONTENT_AGE_MS;
		mail_settings.grace_ms = GRACE_US / 1000;
		fiber_start(0, stop_run, w);
		fiber_start(1, janitor_run, w);
	}
	fibers_run();
	if (!w->failure[0])
		heal(w);
	if (!w->failure[0])
		followers_check(w);
	if (!w->failure[0])
		check_world(w, w->nodes[0].store, "after healing");
	if (!w->failure[0])
		check_vault(w, w->nodes[0].store);
	if (!w->failure[0])
		check_reclaim(w, w->nodes[0].store);
	world_settle(w);
	if (!w->failure[0])
		check_content(w, w->nodes[0].store);
	if (!w->failure[0]) {
		followers_stop(w, 0);
		mail_store_free(w->nodes[0].store);
		start_node(w, 0);
		check_world(w, w->nodes[0].store, "after a fresh start");
	}
	if (log_error_count())
		sim_fail(w, "an error was logged although nothing is damaged");
	tear_down(w);
	fibers_done();
}

static void filing_scenario(struct sim_world *w, uint64_t seed, int bug)
{
	static struct worker workers[NODES];
	*w = (struct sim_world){.seed = seed};
	fibers_init(seed, bug);
	set_up(w, world_open);
	filing_start(w);
	for (int i = 0; i < w->node_count; i++) {
		workers[i] = (struct worker){.world = w, .node = i};
		fiber_start(i, work_run, &workers[i]);
		fiber_start(i, crash_run, &workers[i]);
	}
	fibers_run();

	if (!w->failure[0])
		heal(w);
	if (!w->failure[0])
		filing_check(w, w->nodes[0].store);
	tear_down(w);
	fibers_done();
}

static void run_with_faults(struct sim_world *w)
{
	static struct worker workers[NODES];
	world_set_faults(w, true);
	for (int i = 0; i < w->node_count; i++) {
		workers[i] = (struct worker){.world = w, .node = i};
		fiber_start(i, work_run, &workers[i]);
		if (!sim_below(4))
			fiber_start(i, crash_run, &workers[i]);
	}
	if (w->kind == SIM_CLUSTER)
		fiber_start(0, world_weather, w);
	fibers_run();
}

static void end_faults(struct sim_world *w)
{
	world_set_faults(w, false);
	if (w->kind != SIM_CLUSTER || sim_below(2))
		world_settle(w);
	world_end_paused(w);
	work_until_quiet(w);
}

static void sharing_scenario(struct sim_world *w, uint64_t seed)
{
	*w = (struct sim_world){.seed = seed, .is_spread_out = true};
	fibers_init(seed, BUG_NONE);
	set_up(w, seed % 3 ? world_open : world_open_two_centres);
	sharing_run(w, run_with_faults, end_faults);
	tear_down(w);
}

/* Runs a scenario in a child process, so that only the seed determines it. Returns true if it
 * passed. */
static bool scenario_is_right(uint64_t seed, int bug, bool is_quiet)
{
	fflush(stdout);
	pid_t child = fork();
	if (child < 0) {
		perror("simulation: fork");
		exit(2);
	}
	if (!child) {
		log_set_level(LOG_LEVEL_ERROR);
		if (is_quiet) {
			if (!freopen("/dev/null", "w", stderr))
				_exit(2);
			log_set_level(LOG_LEVEL_ERROR + 1);
		}
		if (is_about_queue)
			sending_scenario(&world, seed);
		else if (is_about_sharing)
			sharing_scenario(&world, seed);
		else if (is_about_filing || bug == BUG_SPLIT_LOCATIONS)
			filing_scenario(&world, seed, bug);
		else if (is_about_failover || bug >= BUG_KEPT_UIDVALIDITY)
			failover_scenario(&world, seed, bug);
		else
			run_scenario(&world, seed, bug);
		if (world.failure[0])
			fprintf(stderr, "simulation: seed %llu: %s\n", (unsigned long long)seed,
				world.failure);
		/* The leak check runs at a normal exit. */
		exit(world.failure[0] != 0);
	}
	int status;
	if (waitpid(child, &status, 0) != child)
		return false;
	return WIFEXITED(status) && WEXITSTATUS(status) == 0;
}

/* How many scenarios ./test ci runs. */
#define TIER_SCENARIOS 120

static const char *how_found(unsigned skipped, unsigned tried)
{
	return skipped + tried > TIER_SCENARIOS ? "; one run of ./test ci would probably miss it"
						: "";
}

static int show_planted(uint64_t seed, unsigned scenarios)
{
#ifndef HOLDFAST_PLANTED_BUGS
	fprintf(stderr, "simulation: --planted requires a build with a sanitizer\n");
	return 2;
#endif
	static const struct {
		const char *name;
		unsigned before; /* the scenarios to skip, which are known not to find it */
	} bugs[BUG_COUNT] = {
		[BUG_LOST_PROJECTION] = {"lost projection"},
		[BUG_DOUBLED_UID] = {"doubled UID"},
		[BUG_GUESSED_OUTCOME] = {"guessed outcome"},
		[BUG_SKIPPED_FSYNC] = {"skipped fsync", 459},
		[BUG_TRIMMED_EARLY] = {"trimmed too early"},
		[BUG_TRIMMED_APPLIED] = {"trimmed below what is applied"},
		[BUG_TORN_HEAD] = {"torn head", 885},
		[BUG_HASTY_VERDICT] = {"hasty verdict", 132},
		[BUG_RESENT_CAS] = {"CAS sent again at the fallback"},
		[BUG_APPLIED_ALONE] = {"change applied by itself", 24},
		[BUG_FORGOTTEN_LOCATION] = {"shared content removed"},
		[BUG_LATE_COMMIT] = {"commit sent after its content's grace", 1850},
		[BUG_MIXED_BATCH] = {"row deleted and inserted in one batch"},
		[BUG_SPLIT_LOCATIONS] = {"half of a move collected"},
		[BUG_KEPT_UIDVALIDITY] = {"UIDVALIDITY kept across a failover"},
		[BUG_MERGED_OPEN] = {"old generation merged from its copy"},
		[BUG_TAKEN_TWICE] = {"mail merged twice"},
		[BUG_CONTENT_UNSENT] = {"content left in one data centre"},
	};
	int missed = 0;
	for (int bug = BUG_NONE + 1; bug < BUG_COUNT; bug++) {
		unsigned tried = 0;
		bool found = false;
		while (!found && tried < scenarios)
			found = !scenario_is_right(seed + bugs[bug].before + tried++, bug, true);
		if (found)
			printf("planted %s: found in scenario %u%s\n", bugs[bug].name,
				bugs[bug].before + tried, how_found(bugs[bug].before, tried));
		else
			printf("planted %s: NOT FOUND in %u scenarios\n", bugs[bug].name,
				scenarios);
		missed += !found;
	}
	printf("%d passed, %d failed\n", BUG_COUNT - 1 - missed, missed);
	return missed != 0;
}

int main(int argc, char **argv)
{
	uint64_t seed = 1;
	unsigned scenarios = 0;
	int bug = BUG_NONE;
	bool planted = false;
	for (int i = 1; i < argc; i++) {
		if (!strcmp(argv[i], "--seed") && i + 1 < argc)
			seed = strtoull(argv[++i], NULL, 10);
		else if (!strcmp(argv[i], "--scenarios") && i + 1 < argc)
			scenarios = (unsigned)strtoul(argv[++i], NULL, 10);
		else if (!strcmp(argv[i], "--bug") && i + 1 < argc)
			bug = atoi(argv[++i]);
		else if (!strcmp(argv[i], "--planted"))
			planted = true;
		else if (!strcmp(argv[i], "--queue"))
			is_about_queue = true;
		else if (!strcmp(argv[i], "--failover"))
			is_about_failover = true;
		else if (!strcmp(argv[i], "--filing"))
			is_about_filing = true;
		else if (!strcmp(argv[i], "--sharing"))
			is_about_sharing = true;
		else {
			fprintf(stderr,
				"usage: simulation [--seed N] [--scenarios N] [--bug N] "
				"[--planted] [--queue] [--failover] [--filing] [--sharing]\n");
			return 2;
		}
	}
	if (!scenarios)
		scenarios = planted ? 3000 : 300;
	if (planted)
		return show_planted(seed, scenarios);
	unsigned failed = 0;
	for (unsigned i = 0; i < scenarios; i++)
		failed += !scenario_is_right(seed + i, bug, false);
	printf("simulation: %u scenarios from seed %llu: %u passed, %u failed\n", scenarios,
		(unsigned long long)seed, scenarios - failed, failed);
	return failed != 0;
}
