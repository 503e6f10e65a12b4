#include "base/fair_share.h"

#include "testing/test.h"

/* Takes as much as the tenant may, and returns how much that is. */
static uint64_t fill(struct fair_share *share, uint64_t capacity, const char *tenant)
{
	const uint64_t key = fair_share_key(slice_from_cstr(tenant)), before = share->used;
	while (share->used < capacity && fair_share_allows(share, capacity, key, 1))
		fair_share_take(share, key, 1);
	return share->used - before;
}

static void each_busy_tenant_leaves_half_of_the_rest(void **state)
{
	struct fair_share share = {0};
	assert_int_equal(fill(&share, 16, "shop"), 8);
	assert_int_equal(fill(&share, 16, "firm"), 4);
	assert_int_equal(fill(&share, 16, "club"), 2);
	fair_share_release(&share, fair_share_key(SLICE("shop")), 8);
	assert_int_equal(fill(&share, 16, "firm"), 3);
	fair_share_done(&share);
}

static void only_a_tenant_without_work_takes_the_last_place(void **state)
{
	for (uint64_t capacity = 1; capacity < 50; capacity++)
		for (uint64_t own = 0; own < capacity; own++)
			assert_int_equal(fair_share_rule(capacity, capacity - 1, own, 1), !own);
}

static void the_operator_may_use_everything(void **state)
{
	struct fair_share share = {0};
	assert_int_equal(fill(&share, 16, ""), 16);
	fair_share_done(&share);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_busy_tenant_leaves_half_of_the_rest),
		cmocka_unit_test(only_a_tenant_without_work_takes_the_last_place),
		cmocka_unit_test(the_operator_may_use_everything)};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
