/* Tests the classes of ASCII characters. */

#include "base/ascii.h"

#include "testing/test.h"

static void nul_del_and_high_bytes_are_classified(void **state)
{
	assert_true(ascii_all_alnum_or(SLICE("aZ9-"), "-"));
	assert_false(ascii_all_alnum_or(SLICE("a\0"), "-"));
	assert_false(ascii_all_alnum_or(SLICE("\xe4"), "-"));
	assert_true(ascii_all_visible(SLICE("!~")));
	assert_false(ascii_all_visible(SLICE(" ")));
	assert_false(ascii_all_visible(SLICE("\x7f")));
	assert_false(ascii_all_visible(SLICE("\x80")));
	assert_true(ascii_has_control(SLICE("\x1f")));
	assert_true(ascii_has_control(SLICE("\x7f")));
	assert_false(ascii_has_control(SLICE(" \x80")));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(nul_del_and_high_bytes_are_classified),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
