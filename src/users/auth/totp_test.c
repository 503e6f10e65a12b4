#include "testing/test.h"

#include <openssl/hmac.h>

#include "base/clock.h"
#include "users/auth/totp.h"
#include "users/directory/accounts.h"
#include "storage/engine/rows.h"
#include "storage/schema/feature_level.h"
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

/* Writing the unused codes back gives the second attempt the view of a node that has read them
 * before the first attempt's write. */
static void a_recovery_code_works_on_only_one_of_two_nodes(void **state)
{
	struct mail_world world;
	struct op *op = &world.op;
	const char *codes[TOTP_RECOVERY_CODES], *pass;
	struct totp_recovery unused;
	enum totp_verdict verdict;
	bool found;
	mail_world_open(&world, memory_engine_new(true), NULL, 0);
	struct accounts *accounts = accounts_new(world.store);
	const struct account_id account = world.account;
	features_use(FEATURE_LEVEL_9);
	const struct slice row = key_kind_row(&op->arena, TOTP_ROW_RECOVERY);
	assert_null(rows_put(world.engine, op, &totp_table, ID_SLICE(account),
		key_kind_row(&op->arena, TOTP_ROW_KEY), &totp_key_row,
		&(struct totp_key){SLICE("key")}, 1));
	assert_null(totp_new_recovery_codes(op, accounts, account, codes));
	assert_null(rows_get(world.engine, op, &totp_table, ID_SLICE(account), row,
		&totp_recovery_row, &found, &unused));

	assert_null(totp_verify(op, accounts, account, slice_from_cstr(codes[0]), &verdict, &pass));
	assert_int_equal(verdict, TOTP_RIGHT);
	assert_null(rows_put(world.engine, op, &totp_table, ID_SLICE(account), row,
		&totp_recovery_row, &unused, UINT64_C(1) << 62));
	assert_null(totp_verify(op, accounts, account, slice_from_cstr(codes[0]), &verdict, &pass));
	assert_int_equal(verdict, TOTP_WRONG);
	assert_null(totp_verify(op, accounts, account, slice_from_cstr(codes[1]), &verdict, &pass));
	assert_int_equal(verdict, TOTP_RIGHT);

	accounts_free(accounts);
	mail_world_close(&world);
}

/* RFC 6238, with the key "key". */
static struct slice current_code(struct arena *arena)
{
	uint8_t digest[EVP_MAX_MD_SIZE];
	struct buf step = buf_in(arena);
	buf_u64(&step, clock_realtime_us() / (30 * US_PER_S));
	assert_non_null(
		HMAC(EVP_sha1(), "key", 3, (const uint8_t *)step.ptr, step.len, digest, NULL));
	struct reader number = reader_of(slice_of(digest + (digest[19] & 15), 4));
	return slice_printf(arena, "%06u", (reader_u32(&number) & INT32_MAX) % 1000000);
}

/* Writing the last use back gives the second attempt the view of another node. */
static void a_code_works_on_only_one_of_two_nodes(void **state)
{
	struct mail_world world;
	struct op *op = &world.op;
	const char *pass;
	enum totp_verdict verdict;
	mail_world_open(&world, memory_engine_new(true), NULL, 0);
	struct accounts *accounts = accounts_new(world.store);
	const struct slice partition = ID_SLICE(world.account), code = current_code(&op->arena);
	world.engine->is_shared = true;
	features_use(FEATURE_LEVEL_9);
	assert_null(rows_put(world.engine, op, &totp_table, partition,
		key_kind_row(&op->arena, TOTP_ROW_KEY), &totp_key_row,
		&(struct totp_key){SLICE("key")}, 1));

	assert_null(totp_verify(op, accounts, world.account, code, &verdict, &pass));
	assert_int_equal(verdict, TOTP_RIGHT);
	assert_null(rows_put(world.engine, op, &totp_table, partition,
		key_kind_row(&op->arena, TOTP_ROW_USE), &totp_use_row, &(struct totp_use){0},
		UINT64_C(1) << 62));
	assert_null(totp_verify(op, accounts, world.account, code, &verdict, &pass));
	assert_int_equal(verdict, TOTP_WRONG);

	accounts_free(accounts);
	mail_world_close(&world);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_login_works_at_the_read_fallback_level),
		cmocka_unit_test(a_code_works_on_only_one_of_two_nodes),
		cmocka_unit_test(a_recovery_code_works_on_only_one_of_two_nodes),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
