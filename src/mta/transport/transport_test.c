/* Tests the pure parts of the transport: address classes and MTA-STS syntax. */

#include "testing/test.h"
#include "mta/transport/names.h"
#include "mta/transport/sts.h"

static bool is_public(const char *text)
{
	union smtp_socket_address address;
	assert_true(ip_parse(slice_from_cstr(text), &address));
	return ip_is_public(&address);
}

static void special_addresses_are_not_public(void **state)
{
	static const char *const special[] = {"0.0.0.0", "10.1.2.3", "100.127.0.1", "127.0.0.2",
		"169.254.0.1", "172.31.0.1", "192.168.0.1", "224.0.0.1", "255.255.255.255",
		"::", "::1", "::ffff:127.0.0.1", "64:ff9b::10.0.0.1", "2002:7f00:1::", "fd00::1",
		"fe80::1"};
	for (size_t i = 0; i < ARRAY_SIZE(special); i++)
		assert_false(is_public(special[i]));
	assert_true(is_public("192.0.2.1"));
	assert_true(is_public("2001:db8::1"));
	assert_true(is_public("64:ff9b::192.0.2.1"));
}

static void a_wildcard_covers_one_label(void **state)
{
	struct sts_policy policy;
	assert_true(sts_parse_policy(SLICE("version: STSv1\r\nmode: enforce\r\nmode: none\nmx: "
					   "*.example.net\nmx:MX.example.org\nmax_age: 9999999999"),
		&policy));
	assert_int_equal(policy.mode, STS_ENFORCE);
	assert_int_equal(policy.max_age_s, 31557600);
	assert_true(sts_allows_host(&policy, SLICE("a.example.net")));
	assert_true(sts_allows_host(&policy, SLICE("mx.example.org")));
	assert_false(sts_allows_host(&policy, SLICE("example.net")));
	assert_false(sts_allows_host(&policy, SLICE("a.b.example.net")));
	assert_false(
		sts_parse_policy(SLICE("version: STSv1\nmode: enforce\nmax_age: 1\n"), &policy));
	assert_true(sts_parse_policy(SLICE("version: STSv1\nmode: none\nmax_age: 1\n"), &policy));
}

static void exactly_one_record_counts(void **state)
{
	struct dns_record records[] = {
		{SLICE("v=spf1 -all")}, {SLICE("v=STSv1; id=a1;")}, {SLICE("v=STSv1; id=b")}};
	struct dns_answer answer = {.records = records, .count = 2};
	struct slice id;
	assert_true(sts_parse_records(&answer, &id));
	assert_true(slice_equal(id, SLICE("a1")));
	answer.count = 3;
	assert_false(sts_parse_records(&answer, &id));
}

/* Either would replace a known policy by one that requires nothing. */
static void a_policy_with_an_unknown_mode_or_age_is_invalid(void **state)
{
	struct sts_policy policy;
	assert_true(sts_parse_policy(
		SLICE("version: STSv1\nmode: enforce\nmx: a\nmax_age: 1"), &policy));
	assert_false(sts_parse_policy(
		SLICE("version: STSv1\nmode: enforced\nmx: a\nmax_age: 1"), &policy));
	assert_false(sts_parse_policy(
		SLICE("version: STSv1\nmode: enforce\nmx: a\nmax_age: 1d"), &policy));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(special_addresses_are_not_public),
		cmocka_unit_test(a_wildcard_covers_one_label),
		cmocka_unit_test(exactly_one_record_counts),
		cmocka_unit_test(a_policy_with_an_unknown_mode_or_age_is_invalid),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
