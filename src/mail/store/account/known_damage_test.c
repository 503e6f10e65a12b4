/* A node learns of the damage that other nodes have recorded. */

#include "mail/store/account/known_damage.h"

#include "testing/engine_memory.h"
#include "testing/test.h"

static void a_refresh_reads_every_page_of_accounts(void **state)
{
	struct account_id accounts[258]; /* A page has 256 accounts. */
	struct engine *engine = memory_engine_new(true), *empty = memory_engine_new(true);
	AUTO_OP(op, "test");
	for (size_t i = 0; i < ARRAY_SIZE(accounts); i++) {
		accounts[i].uuid = uuid_v7();
		assert_null(known_damage_record_backup(&op, engine, accounts[i], true));
	}

	/* An empty table makes the process forget what it has recorded. */
	assert_null(known_damage_refresh(&op, empty));
	assert_false(known_damage_defers_mail());

	assert_null(known_damage_refresh(&op, engine));
	for (size_t i = 0; i < ARRAY_SIZE(accounts); i++)
		assert_int_equal(known_damage_of(accounts[i]), DAMAGE_BLOCKS_BACKUP);
	engine_close(empty);
	engine_close(engine);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_refresh_reads_every_page_of_accounts),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
