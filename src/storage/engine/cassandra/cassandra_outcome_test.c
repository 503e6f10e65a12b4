/* Checks the outcomes that are derived from Cassandra and connection failures. */

#include "testing/test.h"

#include "storage/engine/cassandra/cassandra_private.h"

static enum error_kind outcome(enum failure_request request, struct cql_failure why)
{
	struct failure failure = cassandra_failure(&why);
	return failure_outcome(request, &failure);
}

static void an_answer_that_cannot_be_read_tells_nothing_of_a_write(void **state)
{
	const struct cql_failure sent = {
		.code = CQL_PROTOCOL_ERROR, .attempts = 1, .may_have_been_sent = true};
	const struct cql_failure unsent = {.code = CQL_PROTOCOL_ERROR};
	assert_int_equal(outcome(FAILURE_OF_CAS, sent), ERR_UNCERTAIN);
	assert_int_equal(outcome(FAILURE_OF_WRITE, sent), ERR_UNCERTAIN);
	assert_int_equal(outcome(FAILURE_OF_CAS, unsent), ERR_INTERNAL);
}

static void only_an_uncertain_attempt_makes_a_later_refusal_uncertain(void **state)
{
	struct cql_failure why = {.code = CQL_UNAVAILABLE,
		.level = CQL_LOCAL_SERIAL,
		.attempts = 2,
		.may_have_been_sent = true};
	assert_int_equal(outcome(FAILURE_OF_CAS, why), ERR_UNAVAILABLE);
	why.is_uncertain = true;
	assert_int_equal(outcome(FAILURE_OF_CAS, why), ERR_UNCERTAIN);
	assert_int_equal(outcome(FAILURE_OF_WRITE, why), ERR_UNCERTAIN);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_answer_that_cannot_be_read_tells_nothing_of_a_write),
		cmocka_unit_test(only_an_uncertain_attempt_makes_a_later_refusal_uncertain),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
