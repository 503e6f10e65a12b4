#include "node/health_share.h"

#include "testing/test.h"

HEALTH_SHARE(mail, .concern = HEALTH_SERVICE, .problem = "deferred", .advice = "look",
	.subjects = 3, .percent = 10);

/* A dot is a success, and a letter a failure with that cause. A capital is its subject too. */
static void record(struct op *op, const char *outcomes)
{
	for (const char *at = outcomes; *at; at++)
		health_share_record_for(&mail, op, *at < 'a' ? slice_of(at, 1) : SLICE_NONE,
			*at == '.' ? NULL : op_fail(op, ERR_UNAVAILABLE, "cause %c", *at));
}

static const char *finding(struct op *op, const char *warning)
{
	struct health_report report = {.arena = &op->arena};
	health_report_add(&report, HEALTH_FILTERS, warning);
	health_report_add_shares(&report);
	assert_true(report.count <= 1);
	assert_int_equal(health_report_outages(&report), report.count);
	return report.count ? arena_cstr(&op->arena, report.items[0].text) : "";
}

static void patterns_of_outcomes(void **state)
{
	static const char *const cases[][2] = {
		{"aa", ""},
		{"..aab", "deferred (3 of the last 5): cause a; look"},
		{"aaaaaaaa.", ""},
		{"aaa.aaa.", "deferred (6 of the last 8): cause a; look"},
		{"aaa.aaa..", ""},
		{"a...............a...............a", ""},
		{"AABBAB", ""},
		{"ABC", "deferred (3 of the last 3): cause C; look"},
	};
	AUTO_OP(op, "test");
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		mail.total = 0;
		record(&op, cases[i][0]);
		assert_string_equal(finding(&op, NULL), cases[i][1]);
	}
}

static void age_outcomes(uint64_t seconds)
{
	for (size_t i = 0; i < HEALTH_SHARE_WINDOW; i++)
		mail.outcomes[i].at_ns -= seconds * 1000000000;
}

static void a_short_run_counts_only_on_a_quiet_server(void **state)
{
	AUTO_OP(op, "test");
	for (size_t i = 0; i < 1000; i++)
		record(&op, ".");
	record(&op, "aaa");
	assert_string_equal(finding(&op, NULL), "");
	age_outcomes(7200);
	assert_non_null(strstr(finding(&op, NULL), "3 of the last 3"));
	age_outcomes(UINT64_C(3) * 86400);
	assert_string_equal(finding(&op, NULL), "");
}

static void a_finding_that_quotes_the_cause_stands_for_the_share(void **state)
{
	AUTO_OP(op, "test");
	mail.total = 0;
	record(&op, "aaa");
	assert_string_equal(finding(&op, "the filter fails: cause a"), "the filter fails: cause a");
	assert_string_equal(finding(&op, NULL), "");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(patterns_of_outcomes),
		cmocka_unit_test(a_short_run_counts_only_on_a_quiet_server),
		cmocka_unit_test(a_finding_that_quotes_the_cause_stands_for_the_share),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
