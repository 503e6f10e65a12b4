#include "testing/test.h"

#include "users/auth/totp.h"
#include "users/directory/accounts.h"
#include "storage/schema/totp.h"
#include "testing/engine_fault.h"
#include "testing/engine_memory.h"
#include "testing/mail_world.h"

static void a_login_works_at_the_read_fallback_level(void **state)
{
	struct mail_world world;
	struct op *op = &world.op;
	const struct account_id with = {uuid_random()}, without = {uuid_random()};
	bool is_enabled;
	mail_world_open(&world, fault_engine_new(memory_engine_new(true), 1), NULL, 0);
	struct accounts *accounts = accounts_new(world.store);
	const struct mutation key = {.table = &totp_table,
		.partition = ID_SLICE(with),
		.key = key_kind_row(&op->arena, TOTP_ROW_KEY),
		.value = row_encode_in(&op->arena, &totp_key_row, &(struct totp_key){SLICE("key")}),
		.version = 1};
	assert_null(engine_write(world.engine, op, &key, 1, DURABLE));

	fault_set_short_sighted(world.engine, true);
	assert_non_null(totp_is_enabled(op, accounts, with, &is_enabled));
	op->allows_stale_read = true;
	assert_null(totp_is_enabled(op, accounts, with, &is_enabled));
	assert_true(is_enabled);
	assert_null(totp_is_enabled(op, accounts, without, &is_enabled));
	assert_false(is_enabled);

	fault_set_short_sighted(world.engine, false);
	accounts_free(accounts);
	mail_world_close(&world);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_login_works_at_the_read_fallback_level),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
