/* Tests the parsers of host and port. */

#include "base/host.h"

#include "testing/test.h"

static void a_required_port_follows_the_last_colon(void **state)
{
	static const struct {
		const char *text, *host;
		uint16_t port;
		bool has_brackets;
	} right[] = {{"mx:25", "mx", 25}, {":0", "", 0}, {"[::1]:65535", "::1", 65535, true},
		{"::1:025", "::1", 25}, {"[]:1", "", 1, true}, {"[:1", "[", 1},
		{"[a]b:1", "[a]b", 1}};
	static const char *const wrong[] = {"", "mx", "25", "mx:", "mx:65536", "mx:4294967321",
		"mx:+25", "mx: 25", "mx:25/", "[::1]"};
	struct host_port parts;
	for (size_t i = 0; i < ARRAY_SIZE(right); i++) {
		assert_true(host_port_parse(slice_from_cstr(right[i].text), &parts));
		assert_true(slice_equal(parts.host, slice_from_cstr(right[i].host)));
		assert_int_equal(parts.port, right[i].port);
		assert_int_equal(parts.has_brackets, right[i].has_brackets);
	}
	for (size_t i = 0; i < ARRAY_SIZE(wrong); i++)
		assert_false(host_port_parse(slice_from_cstr(wrong[i]), &parts));
}

static void an_optional_port_keeps_its_default(void **state)
{
	static const struct {
		const char *text, *host;
		uint16_t port; /* 0: the port is refused */
	} cases[] = {{"mx", "mx", 7}, {"mx:25", "mx", 25}, {"[::1]", "::1", 7},
		{"[::1]:25", "::1", 25}, {"[::1", "::1", 7}, {"mx:", "mx"}, {"mx:0", "mx"},
		{"mx:65536", "mx"}, {"mx:1:2", "mx"}, {"[::1]25", "::1"}, {"[::1][]:25", "::1"}};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct slice rest = slice_from_cstr(cases[i].text);
		uint16_t port = 7;
		assert_true(slice_equal(host_take(&rest), slice_from_cstr(cases[i].host)));
		assert_int_equal(host_parse_optional_port(rest, &port) ? port : 0, cases[i].port);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_required_port_follows_the_last_colon),
		cmocka_unit_test(an_optional_port_keeps_its_default),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
