#include "testing/test.h"

#include "base/op.h"
#include "users/auth/argon.h"

static void every_kind_of_stored_hash_verifies(void **state)
{
	static const struct {
		argon2_type type;
		uint32_t version, rounds, memory_kib, lanes;
		size_t salt, hash;
	} kinds[] = {{Argon2_id, 19, 2, 64, 1, 16, 32}, {Argon2_id, 19, 1, 8, 1, 16, 32},
		{Argon2_id, 19, 3, 67, 1, 16, 32}, {Argon2_id, 19, 2, 64, 4, 16, 32},
		{Argon2_id, 19, 2, 128, 11, 16, 32}, {Argon2_id, 16, 2, 64, 1, 16, 32},
		{Argon2_id, 19, 2, 64, 1, 8, 32}, {Argon2_id, 19, 2, 64, 1, 24, 32},
		{Argon2_id, 19, 2, 64, 1, 16, 16}, {Argon2_id, 19, 2, 64, 1, 16, 64},
		{Argon2_i, 19, 1, 64, 1, 16, 32}};
	AUTO_OP(op, "test");
	for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
		char text[256];
		assert_int_equal(
			argon2_hash(kinds[i].rounds, kinds[i].memory_kib, kinds[i].lanes, "right",
				5, "a salt of up to 24 bytes", kinds[i].salt, NULL, kinds[i].hash,
				text, sizeof(text), kinds[i].type, kinds[i].version),
			ARGON2_OK);
		const struct slice stored = slice_from_cstr(text);
		assert_int_equal(
			argon_verify(&op.arena, stored, SLICE("right"), kinds[i].type), ARGON2_OK);
		assert_int_equal(argon_verify(&op.arena, stored, SLICE("wrong"), kinds[i].type),
			ARGON2_VERIFY_MISMATCH);
	}
}

/* Earlier releases have only libargon2. */
static void libargon2_agrees_on_a_new_hash_and_on_each_damaged_one(void **state)
{
	AUTO_OP(op, "test");
	static const char others[] = "0A$="; /* its NUL cuts the hash short */
	struct slice made;
	assert_int_equal(argon_make(&op.arena, 1, 8, SLICE("right"), &made), ARGON2_OK);
	assert_int_equal(argon2id_verify(arena_cstr(&op.arena, made), "right", 5), ARGON2_OK);
	for (size_t at = 0; at < made.len; at++)
		for (size_t i = 0; i < sizeof(others); i++) {
			char *text = arena_cstr(&op.arena, made);
			text[at] = others[i];
			assert_int_equal(argon_verify(&op.arena, slice_from_cstr(text),
						 SLICE("right"), Argon2_id),
				argon2id_verify(text, "right", 5));
		}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_kind_of_stored_hash_verifies),
		cmocka_unit_test(libargon2_agrees_on_a_new_hash_and_on_each_damaged_one),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
