/* Stores that share a bucket, in seeded runs. Before and after each request to the bucket, a node
 * may crash, or others may act. Requests to the rows lie between those. */

#include "storage/copies/token.h"

#include <stdio.h>

#include "storage/copies/installation.h"
#include "storage/schema/admin.h"
#include "testing/engine_memory.h"
#include "testing/test.h"

#define SEEDS 150
#define PERIODS 14
#define NAMES_MAX 64

struct node {
	struct token token;
	bool is_busy, has_ended_period;
};

/* The first two nodes are the original's. */
enum { CLONE = 2, NODES };

static struct {
	unsigned seed, crash_percent;
	uint64_t random;
	char names[NAMES_MAX][128]; /* empty: unused */
	struct node nodes[NODES];
	struct engine *original, *clone;
	bool wants_clone, has_clone;
} w;

static void disturb(void);

static unsigned draw(unsigned below)
{
	w.random = w.random * 6364136223846793005U + 1442695040888963407U;
	return (unsigned)(w.random >> 33) % below;
}

/* ---- The bucket ---- */

static struct error *between_steps(struct op *op)
{
	if (w.crash_percent)
		disturb();
	return draw(100) < w.crash_percent ? op_fail(op, ERR_UNCERTAIN, "crash") : NULL;
}

static char *find_name(const char *name)
{
	for (size_t i = 0; i < NAMES_MAX; i++)
		if (strcmp(w.names[i], name) == 0)
			return w.names[i];
	return NULL;
}

static struct error *list(
	struct op *op, struct blob_store *bucket, struct slice **ret_names, size_t *ret_count)
{
	TRY(between_steps(op));
	*ret_names = ARENA_ARRAY(&op->arena, struct slice, NAMES_MAX);
	*ret_count = 0;
	for (size_t i = 0; i < NAMES_MAX; i++)
		if (w.names[i][0])
			(*ret_names)[(*ret_count)++] =
				arena_dup(&op->arena, slice_from_cstr(w.names[i]));
	return between_steps(op);
}

static struct error *put(struct op *op, struct blob_store *bucket, const char *name)
{
	TRY(between_steps(op));
	char *place = find_name(name) ? find_name(name) : find_name("");
	assert_non_null(place);
	(void)snprintf(place, sizeof(w.names[0]), "%s", name);
	return between_steps(op);
}

static struct error *erase(struct op *op, struct blob_store *bucket, const char *name)
{
	TRY(between_steps(op));
	char *place = find_name(name);
	if (place)
		*place = '\0';
	return between_steps(op);
}

/* ---- The nodes ---- */

static void start(struct node *node, struct engine *engine)
{
	static const struct marker_ops markers = {list, put, erase};
	*node = (struct node){{.engine = engine, .markers = &markers, .bucket_count = 1},
		.has_ended_period = true};
}

static void copy_partition(struct op *op, const struct table *table, struct slice partition)
{
	struct engine_rows rows;
	struct slice current;
	assert_null(engine_scan(w.original, op, table, partition, SLICE_NONE, SLICE_NONE, SIZE_MAX,
		false, READ_NORMAL, &rows));
	struct mutations all = {.arena = &op->arena};
	for (size_t i = 0; i < rows.count; i++)
		mutations_put(&all, table, partition, rows.rows[i].key, rows.rows[i].value, 0);

	const struct cas cas = {
		table, partition, .mutations = all.items, .mutation_count = all.count};
	if (all.count)
		assert_null(engine_cas(w.clone, op, &cas, &current));
}

static void make_clone(void)
{
	AUTO_OP(op, "test");
	copy_partition(&op, &task_table, key_installation(&op.arena));
	copy_partition(&op, &standing_table, SLICE("\0"));
	start(&w.nodes[CLONE], w.clone);
	w.has_clone = true;
}

/* False: the round has failed, and the node may have restarted. */
static bool act(struct node *node)
{
	AUTO_OP(op, "test");
	if (!node->token.engine || node->is_busy)
		return true;

	node->is_busy = true;
	const struct error *err = token_round(&op, &node->token, !node->has_ended_period);
	node->is_busy = false;
	node->has_ended_period |= !err;
	if (err && draw(2))
		start(node, node->token.engine);
	return !err;
}

static void disturb(void)
{
	if (w.wants_clone && !w.has_clone && !draw(20))
		make_clone();
	if (!draw(5))
		act(&w.nodes[draw(NODES)]);
}

static bool is_paused(struct engine *engine)
{
	AUTO_OP(op, "test");
	struct clone_state state;
	assert_null(clone_state_get(&op, engine, &state));
	return clone_state_stops_removals(&op.arena, &state) != NULL;
}

static bool may_remove(const struct node *node)
{
	AUTO_OP(op, "test");
	return node->token.engine && !is_paused(node->token.engine) &&
	       !token_require_no_clone(&op, &node->token);
}

/* In each period, every node gets through one round, if only that of a start. */
static void pass_periods(unsigned count)
{
	while (count--) {
		for (size_t i = 0; i < NODES; i++)
			w.nodes[i].has_ended_period = false;
		for (unsigned i = 0, first = draw(NODES); i < NODES; i++) {
			while (!act(&w.nodes[(first + i) % NODES]))
				;
			if (w.nodes[0].token.engine && may_remove(&w.nodes[CLONE]))
				fail_msg("seed %u: the clone removes the site's mail", w.seed);
		}
	}
}

static void begin(unsigned seed)
{
	AUTO_OP(op, "test");
	struct installation_ids ids;
	w = (typeof(w)){seed, seed % 4 * 6, seed, .original = memory_engine_new(false),
		.clone = memory_engine_new(false)};
	assert_null(installation_ids_get(&op, w.original, &ids));
	start(&w.nodes[0], w.original);
	if (draw(2))
		start(&w.nodes[1], w.original);
}

static void end(void)
{
	engine_close(w.original);
	engine_close(w.clone);
}

static void then_it_removes_soon(const struct node *node)
{
	w.crash_percent = 0;
	pass_periods(TOKEN_WAIT_PERIODS);
	if (!may_remove(node))
		fail_msg("seed %u: a lone store removes nothing", w.seed);
}

/* ---- Tests ---- */

static void a_lone_store_never_suspects_itself(void **state)
{
	for (unsigned seed = 0; seed < SEEDS; seed++) {
		begin(seed);
		pass_periods(PERIODS);
		then_it_removes_soon(&w.nodes[0]);
		assert_string_equal(w.names[8], "");
		end();
	}
}

static void a_running_original_loses_nothing_to_its_clone(void **state)
{
	for (unsigned seed = 0; seed < SEEDS; seed++) {
		AUTO_OP(op, "test");
		begin(seed);
		w.wants_clone = true;
		pass_periods(draw(5));
		if (!w.has_clone)
			make_clone();
		/* A promoted standby, and a take-over on the wrong side. */
		if (!draw(3))
			assert_null(clone_state_request_counter_jump(&op, w.clone));
		pass_periods(draw(PERIODS));
		if (!draw(3))
			assert_null(clone_state_take_over(&op, w.clone));
		pass_periods(PERIODS);

		w.crash_percent = 0;
		pass_periods(3);
		assert_true(is_paused(w.original) && is_paused(w.clone));
		start(&w.nodes[CLONE], NULL);
		assert_null(clone_state_take_over(&op, w.original));
		assert_false(may_remove(&w.nodes[0]));
		then_it_removes_soon(&w.nodes[0]);
		end();
	}
}

static void a_token_lost_in_a_failover_is_no_evidence_of_a_clone(void **state)
{
	AUTO_OP(op, "test");
	begin(0);
	make_clone();
	start(&w.nodes[CLONE], NULL);
	pass_periods(PERIODS);

	start(&w.nodes[0], w.clone);
	start(&w.nodes[1], NULL);
	assert_null(clone_state_request_counter_jump(&op, w.clone));
	then_it_removes_soon(&w.nodes[0]);
	end();
}

static void other_data_centres_installations_and_known_copies_leave_no_evidence(void **state)
{
	for (int kind = 0; kind < 3; kind++) {
		AUTO_OP(op, "test");
		begin(0);
		if (kind)
			make_clone();
		if (kind == 1)
			w.clone->datacenter = SLICE("second");
		if (kind == 2)
			assert_null(clone_state_mark_adopted(&op, w.clone));
		start(&w.nodes[CLONE], NULL);
		start(&w.nodes[1], w.clone);

		then_it_removes_soon(&w.nodes[0]);
		assert_int_equal(may_remove(&w.nodes[1]), kind != 2);
		end();
	}
}

static void two_tokens_with_one_count_are_evidence_of_a_clone(void **state)
{
	begin(0);
	make_clone();
	w.nodes[CLONE].has_ended_period = w.nodes[0].has_ended_period = false;
	act(&w.nodes[CLONE]);

	/* The original lists the bucket before the clone's token arrives. */
	memcpy(w.names[1], w.names[0], sizeof(w.names[0]));
	w.names[0][0] = w.names[1][0] = '\0';
	act(&w.nodes[0]);
	w.names[1][0] = TOKEN_MARKER[0];
	assert_false(is_paused(w.original));

	act(&w.nodes[0]);
	assert_true(is_paused(w.original));
	end();
}

static void each_removal_reads_the_bucket_again(void **state)
{
	begin(0);
	then_it_removes_soon(&w.nodes[0]);
	w.crash_percent = 100;
	w.nodes[0].is_busy = true;
	assert_false(may_remove(&w.nodes[0]));
	w.crash_percent = 0;
	assert_true(may_remove(&w.nodes[0]));

	make_clone();
	w.nodes[CLONE].has_ended_period = false;
	act(&w.nodes[CLONE]);
	assert_false(may_remove(&w.nodes[0]));
	end();
}

static void a_damaged_record_pauses_until_a_take_over(void **state)
{
	AUTO_OP(op, "test");
	struct slice current;
	const struct mutation damage = {&standing_table, SLICE("\0"), .value = SLICE("\5\1")};
	const struct cas cas = {
		damage.table, damage.partition, .mutations = &damage, .mutation_count = 1};
	begin(0);
	assert_null(engine_cas(w.original, &op, &cas, &current));
	assert_true(is_paused(w.original));

	assert_null(clone_state_take_over(&op, w.original));
	then_it_removes_soon(&w.nodes[0]);
	end();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_lone_store_never_suspects_itself),
		cmocka_unit_test(a_running_original_loses_nothing_to_its_clone),
		cmocka_unit_test(a_token_lost_in_a_failover_is_no_evidence_of_a_clone),
		cmocka_unit_test(
			other_data_centres_installations_and_known_copies_leave_no_evidence),
		cmocka_unit_test(two_tokens_with_one_count_are_evidence_of_a_clone),
		cmocka_unit_test(each_removal_reads_the_bucket_again),
		cmocka_unit_test(a_damaged_record_pauses_until_a_take_over),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
