/* Checks that an encrypted row hides its value, opens only where it was stored, and wins against
 * its former encryptions. */

#include "storage/engine/checksum.h"
#include "storage/engine/row_cipher.h"
#include "storage/schema/feature_level.h"
#include "storage/schema/totp.h"
#include "testing/test.h"

#define OLD "old 1111111111111111111111111111111111111111111111111111111111111111\n"
#define NEW "new 2222222222222222222222222222222222222222222222222222222222222222\n"

static const struct mutation row = {
	&totp_table, SLICE_INIT("partition"), SLICE_INIT("\0key"), SLICE_INIT("\1\6secret"), 7};

static void use(struct op *op, const char *text)
{
	struct seal_keys keys;
	assert_null(seal_keys_parse(op, slice_from_cstr(text), &keys));
	keyring_use(&content_keyring, &keys);
	features_use(FEATURE_LEVEL_9);
}

static struct engine_row opened(struct op *op, struct mutation place, struct slice stored)
{
	struct engine_row result = {place.key, stored, place.version};
	assert_null(row_from_stored(op, place.table, place.partition, &result));
	return result;
}

static void a_row_opens_only_where_it_was_stored(void **state)
{
	AUTO_OP(op, "test");
	use(&op, OLD);
	const struct slice stored = row_to_stored(&op.arena, &row);
	assert_int_equal(slice_find(stored, SLICE("secret")), stored.len);
	assert_false(slice_equal(stored, row_to_stored(&op.arena, &row)));
	assert_true(slice_equal(opened(&op, row, stored).value, row.value));

	/* The checksum is computed again, as anyone could. */
	struct mutation moved = row;
	moved.partition = SLICE("another");
	struct buf forged = buf_in(&op.arena);
	buf_append(&forged, slice_range(stored, 0, 3));
	buf_append(&forged, row_add_checksum(&op.arena, moved.table, moved.partition, moved.key,
				    moved.version, slice_from(stored, 3 + ROW_CHECKSUM_SIZE)));
	assert_true(opened(&op, moved, buf_as_slice(&forged)).is_damaged);
}

static void a_flipped_bit_is_damage_and_no_missing_key(void **state)
{
	AUTO_OP(op, "test");
	use(&op, OLD);
	const struct slice stored = row_to_stored(&op.arena, &row);
	for (size_t bit = 0; bit < stored.len * 8; bit++) {
		struct buf flipped = buf_in(&op.arena);
		buf_append(&flipped, stored);
		AT(flipped, bit / 8) ^= (char)(1 << bit % 8);
		const struct engine_row result = opened(&op, row, buf_as_slice(&flipped));
		assert_true(result.is_damaged || slice_equal(result.value, row.value));
	}
}

static void a_rewritten_row_wins_at_the_same_version(void **state)
{
	AUTO_OP(op, "test");
	use(&op, OLD);
	features_use(FEATURE_LEVEL_OLDEST);
	struct slice former = row_to_stored(&op.arena, &row);
	assert_true(slice_ends_with(former, row.value));
	for (int round = 0; round < 300; round++) {
		use(&op, round % 2 ? OLD NEW : NEW OLD);
		struct mutation again = row;
		const struct engine_row read = opened(&op, row, former);
		assert_false(read.has_current_key);
		again.rewrites = read.rewrites + 1;
		const struct slice stored = row_to_stored(&op.arena, &again);
		assert_true(slice_compare(stored, former) > 0);
		former = stored;
	}
}

static void a_missing_key_is_no_damage_until_it_is_given_up(void **state)
{
	AUTO_OP(op, "test");
	use(&op, OLD);
	const char *description = seal_key_describe(&op.arena, keyring_first(&content_keyring));
	const struct slice stored = row_to_stored(&op.arena, &row);
	struct engine_row read = {row.key, stored, row.version};
	use(&op, NEW);
	assert_int_equal(
		row_from_stored(&op, row.table, row.partition, &read)->kind, ERR_UNAVAILABLE);
	keyring_give_up(slice_from_cstr(description));
	assert_true(opened(&op, row, stored).is_damaged);
	use(&op, NEW OLD);
	assert_false(opened(&op, row, stored).is_damaged);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_row_opens_only_where_it_was_stored),
		cmocka_unit_test(a_flipped_bit_is_damage_and_no_missing_key),
		cmocka_unit_test(a_rewritten_row_wins_at_the_same_version),
		cmocka_unit_test(a_missing_key_is_no_damage_until_it_is_given_up),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
