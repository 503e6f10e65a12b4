/* Tests the parser of RFC 3339 times. */

#include "base/rfc3339.h"

#include "testing/test.h"

static void a_time_needs_its_seconds_and_its_offset(void **state)
{
	static const char *const right[] = {
		"2024-02-29T23:59:59Z", "2024-02-29t23:59:59.999z", "2024-03-01T01:29:59+01:30"};
	static const char *const wrong[] = {"", "2024-02-29", "2024-02-29T23:59Z",
		"2024-02-29T23:59:59", "2024-13-01T00:00:00Z", "2024-02-29T24:00:00Z",
		"2024-02-29T23:59:59Z ", "2024-02-29T23:59:59.000000000000000000000000000Z"};
	int64_t seconds;
	for (size_t i = 0; i < ARRAY_SIZE(right); i++) {
		assert_true(rfc3339_parse(slice_from_cstr(right[i]), &seconds));
		assert_int_equal(seconds, 1709251199);
	}
	for (size_t i = 0; i < ARRAY_SIZE(wrong); i++)
		assert_false(rfc3339_parse(slice_from_cstr(wrong[i]), &seconds));
	assert_false(rfc3339_parse(SLICE("2024-02-29T23:59:59Z\0"), &seconds));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_time_needs_its_seconds_and_its_offset),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
