#include "testing/test.h"

#include "base/buf.h"
#include "storage/engine/cassandra/cassandra_auth.h"

static void too_few_replicas_get_the_statement_that_corrects_them(void **state)
{
	static const struct cql_host hosts[] = {{.datacenter = "a"}, {.datacenter = "a"},
		{.datacenter = "a"}, {.datacenter = "a"}, {.datacenter = "b"}};
	static const struct {
		const char *stored[2], *ours;
		size_t hosts;
		const char *advice;
	} cases[] = {
		{{"replication_factor", "1"}, "a=3", 4, "Strategy', 'a': 3};"},
		{{"replication_factor", "3"}, "a=3", 4, NULL},
		{{"replication_factor", "1"}, "a=1", 1, NULL},
		{{"replication_factor", "3"}, "a=3", 5, "'a': 3, 'b': 1};"},
		{{"a", "2"}, "a=3", 3, "'a': 3};"},
		{{"a", "3"}, "a=3", 5, NULL},
		{{"a", "4"}, "a=3, b = 1", 5, "'a': 4, 'b': 1};"},
	};
	AUTO_OP(op, "test");
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct buf map = buf_in(&op.arena);
		buf_u32(&map, 1);
		for (size_t k = 0; k < 2; k++) {
			buf_u32(&map, (uint32_t)strlen(cases[i].stored[k]));
			buf_append(&map, slice_from_cstr(cases[i].stored[k]));
		}

		const char *finding = auth_replication_finding(
			&op.arena, buf_as_slice(&map), cases[i].ours, hosts, cases[i].hosts);
		assert_true(
			cases[i].advice ? finding && strstr(finding, cases[i].advice) : !finding);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(too_few_replicas_get_the_statement_that_corrects_them),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
