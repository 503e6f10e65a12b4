#include "testing/test.h"

#include "base/sort.h"
#include "base/uuid.h"

static void assert_ascend(
	int (*compare)(const void *, const void *), const void *lower, const void *higher)
{
	assert_true(compare(lower, higher) < 0);
	assert_true(compare(higher, lower) > 0);
	assert_int_equal(compare(higher, higher), 0);
}

static void numbers_are_compared_whole_and_without_sign(void **state)
{
	assert_ascend(sort_by_u32, &(uint32_t){1}, &(uint32_t){UINT32_MAX});
	assert_ascend(sort_by_u32, &(uint32_t){255}, &(uint32_t){256});
	assert_ascend(sort_by_u64, &(uint64_t){1}, &(uint64_t){UINT64_MAX});
	assert_ascend(sort_by_u64, &(uint64_t){1}, &(uint64_t){UINT64_C(1) << 32});
}

static void slices_and_ids_are_compared_bytewise(void **state)
{
	const struct slice texts[] = {
		SLICE_NONE, SLICE("a"), SLICE("ab"), SLICE("b"), SLICE("\xff")};
	for (size_t i = 1; i < ARRAY_SIZE(texts); i++)
		assert_ascend(sort_by_slice, &texts[i - 1], &texts[i]);

	const struct uuid ids[] = {{{0}}, {{[15] = 0xff}}, {{1}}};
	for (size_t i = 1; i < ARRAY_SIZE(ids); i++)
		assert_ascend(sort_by_uuid, &ids[i - 1], &ids[i]);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(numbers_are_compared_whole_and_without_sign),
		cmocka_unit_test(slices_and_ids_are_compared_bytewise),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
