#include "jobs/lifecycle/domain.h"

#include "storage/schema/table_policy.h"
#include "testing/test.h"

static void a_removal_has_a_step_for_each_table_of_domains(void **state)
{
	size_t count;
	const struct table *const *tables = table_all(&count);
	for (size_t i = 0; i < count; i++) {
		const enum table_owner owner = table_policy_of(tables[i]).owner;
		const bool is_declared = owner == OWNER_DOMAIN || owner == OWNER_USER_OR_DOMAIN;
		if (is_declared != lifecycle_clears_for_domain(tables[i]))
			fail_msg("the owner and the step of the table %s differ", tables[i]->name);

		const char *key = tables[i]->partition[0].name;
		const bool outlasts = owner == OWNER_TOMBSTONE || owner == OWNER_EXPIRY;
		if (key && strcmp(key, "domain") == 0 && !is_declared && !outlasts)
			fail_msg("the next owner of a domain inherits the table %s",
				tables[i]->name);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_removal_has_a_step_for_each_table_of_domains)};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
