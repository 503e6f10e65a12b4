#include "testing/test.h"

#include "base/clock.h"
#include "storage/cluster/factor_change.h"
#include "testing/engine_memory.h"

static uint64_t repaired_us;

static struct error *last_repair(struct engine *engine, struct op *op, uint64_t *ret_us)
{
	*ret_us = repaired_us;
	return NULL;
}

static void a_second_change_waits_for_a_repair(void **state)
{
	AUTO_OP(op, "test");
	struct engine *engine = memory_engine_new(true);
	struct engine_ops ops = *engine->ops;
	ops.last_repair = last_repair;
	engine->ops = &ops;
	repaired_us = clock_realtime_us() - 1;

	assert_null(factor_change_begin(&op, engine, SLICE("dc1=3"), false));
	/* The ALTER KEYSPACE has failed, and the command is repeated. */
	assert_null(factor_change_begin(&op, engine, SLICE("dc1=3"), false));
	const struct error *err = factor_change_begin(&op, engine, SLICE("dc1=2"), false);
	assert_true(err && err->kind == ERR_INVALID);

	repaired_us = clock_realtime_us() + US_PER_S;
	assert_null(factor_change_begin(&op, engine, SLICE("dc1=2"), false));
	/* Cassandra records no repair of a single copy. */
	repaired_us = 0;
	assert_null(factor_change_begin(&op, engine, SLICE("dc1=1"), true));
	engine_close(engine);
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(a_second_change_waits_for_a_repair)};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
