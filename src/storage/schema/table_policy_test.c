#include "storage/schema/table_policy.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static const char *fault_of(const struct table *table)
{
	const struct table_policy policy = table_policy_of(table);
	const struct key_part *key = table->partition;
	if (policy.owner == OWNER_UNDECLARED || policy.backup == BACKUP_UNDECLARED)
		return "declares no owner or no backup policy";
	if (policy.owner == OWNER_USER &&
		(table->kind != TABLE_PLAIN || key[0].type != KEY_UUID || key[1].name))
		return "cannot be cleared by an account's id";
	if (policy.owner == OWNER_EXPIRY && !table->ttl_s)
		return "never expires";
	if (policy.owner <= OWNER_DOMAIN && key[0].name && strcmp(key[0].name, "account_id") == 0)
		return "has rows of accounts, which would outlast their users";
	if (policy.backup == BACKUP_COPIED && table->ttl_s)
		return "would get a new lifetime from a restore";
	return NULL;
}

static void each_table_declares_a_policy_that_fits_it(void **state)
{
	size_t count;
	const struct table *const *tables = table_all(&count);
	for (size_t i = 0; i < count; i++)
		if (fault_of(tables[i]))
			fail_msg("the table %s %s", tables[i]->name, fault_of(tables[i]));
	assert_non_null(fault_of(&(struct table){.name = "unlisted"}));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_table_declares_a_policy_that_fits_it)};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
