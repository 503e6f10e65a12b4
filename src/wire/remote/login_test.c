/* Credentials that must not reach the other server. */

#include "testing/test.h"
#include "wire/remote/remote_private.h"

/* A line end would begin another command, and a NUL another field of SASL PLAIN. Some directories
 * take an empty password for an anonymous login. */
static void credentials_that_could_mean_something_else_are_not_sent(void **state)
{
	AUTO_OP(op, "test");
	const struct slice good = SLICE("a");
	const struct remote_login logins[] = {
		{.user = good},
		{.user = good, .password = SLICE("a\rb")},
		{.user = good, .password = SLICE("a\nb")},
		{.user = SLICE("a\0b"), .password = good},
		{.user = good, .password = good, .act_as = SLICE("a\0b")},
	};
	for (size_t i = 0; i < ARRAY_SIZE(logins); i++) {
		const struct error *err = remote_log_in(&op, NULL, &logins[i]);
		assert_non_null(err);
		assert_int_equal(err->kind, ERR_DENIED);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(credentials_that_could_mean_something_else_are_not_sent),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
