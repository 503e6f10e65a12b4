#include "testing/test.h"

#include "storage/cluster/trail.h"
#include "testing/engine_memory.h"

static struct uuid note(unsigned attempt, const char *outcome, struct uuid operation)
{
	steps_record(&(struct step_event){.op = operation,
		.account = operation,
		.step = "commit",
		.outcome = outcome,
		.attempt = attempt,
		.modseq = 7,
		.sent = {
			.kind = "write", .level = "all", .serial = attempt > 1 ? "serial" : NULL}});
	return operation;
}

static void what_one_node_tells_another_finds(void **state)
{
	AUTO_OP(op, "test");
	struct engine *engine = memory_engine_new(true);
	struct step_event *notes;
	size_t count;
	uint64_t left_out, noted = 0;
	struct uuid wanted = note(1, "conflict", uuid_v7());
	note(1, "applied", uuid_v7());
	note(2, "applied", wanted);
	assert_null(trail_publish(&op, engine, uuid_random(), SLICE("one"), &noted));
	assert_int_equal(noted, 3);
	assert_null(trail_find(&op, engine, wanted, &notes, &count, &left_out));
	assert_int_equal(count, 2);
	assert_int_equal(left_out, 0);
	assert_string_equal(notes[0].outcome, "conflict");
	assert_int_equal(notes[1].attempt, 2);
	assert_int_equal(notes[1].modseq, 7);
	assert_string_equal(notes[1].node, "one");
	assert_string_equal(notes[0].sent.kind, "write");
	assert_string_equal(notes[1].sent.level, "all");
	assert_null(notes[1].sent.failed);
	assert_null(notes[0].sent.serial);
	assert_string_equal(notes[1].sent.serial, "serial");
	assert_null(trail_find(&op, engine, uuid_v7(), &notes, &count, &left_out));
	assert_int_equal(count, 0);
	engine_close(engine);
}

static void what_took_several_tries_has_room_first(void **state)
{
	AUTO_OP(op, "test");
	struct engine *engine = memory_engine_new(true);
	struct step_event *notes;
	size_t count;
	uint64_t left_out, noted = 0;
	steps_since(&op.arena, &noted, &notes);
	struct uuid first = uuid_v7();
	for (int i = 0; i < 1000; i++)
		note(1, "applied", first);
	note(2, "uncertain", first);
	assert_null(trail_publish(&op, engine, uuid_random(), SLICE("one"), &noted));
	assert_null(trail_find(&op, engine, first, &notes, &count, &left_out));
	assert_true(left_out > 0 && left_out < 1000);
	bool is_there = false;
	for (size_t i = 0; i < count; i++)
		is_there = is_there || notes[i].attempt == 2;
	assert_true(is_there);
	engine_close(engine);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(what_one_node_tells_another_finds),
		cmocka_unit_test(what_took_several_tries_has_room_first),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
