/* The stored lists as two nodes see them, and the bounds of the local rate counters. */

#include "testing/test.h"

#include "base/digest.h"
#include "mta/rules/limiter.h"
#include "mta/rules/lists.h"
#include "testing/engine_memory.h"

static const struct list_owner owner = {.domain = SLICE_INIT("example.org")};

static size_t count_of(struct op *op, struct rule_lists *lists, enum list_kind kind)
{
	const struct rule_list *list;
	assert_null(rule_list_acquire(op, lists, kind, owner, &list));
	size_t count = list->count;
	rule_list_release(list);
	return count;
}

static void another_node_sees_a_change_when_its_cache_expires(void **state)
{
	AUTO_OP(op, "test");
	struct engine *engine = memory_engine_new(true);
	struct rule_lists *one = rule_lists_new(engine), *other = rule_lists_new(engine);
	const struct rule_list *held;
	assert_null(rule_list_acquire(&op, other, LIST_DROP, owner, &held));
	assert_null(
		rule_list_put(&op, one, LIST_DROP, owner, SLICE("a"), (struct rule_list_item){0}));
	assert_int_equal(count_of(&op, one, LIST_DROP), 1);
	assert_int_equal(count_of(&op, other, LIST_DROP), 0);
	((struct rule_list *)held)->expires_ns = 0;
	assert_int_equal(count_of(&op, other, LIST_DROP), 1);
	assert_int_equal(held->count, 0);
	rule_list_release(held);
	rule_lists_free(one);
	rule_lists_free(other);
	engine_close(engine);
}

static void lists_are_bounded_and_can_be_purged(void **state)
{
	AUTO_OP(op, "test");
	struct engine *engine = memory_engine_new(true);
	struct rule_lists *lists = rule_lists_new(engine);
	const struct rule_list_item item = {.expression = SLICE("a"), .targets = DLP_CONTENT};
	for (int i = 0; i < 250; i++) {
		struct slice name = slice_printf(&op.arena, "%d", i);
		assert_null(rule_list_put(
			&op, lists, LIST_DROP, owner, name, (struct rule_list_item){0}));
		assert_int_equal(!rule_list_put(&op, lists, LIST_DLP, owner, name, item),
			i < DLP_PATTERNS_MAX);
	}
	assert_null(rule_list_put(&op, lists, LIST_DLP, owner, SLICE("0"), item));
	assert_int_equal(count_of(&op, lists, LIST_DLP), DLP_PATTERNS_MAX);
	assert_null(rule_lists_purge(&op, lists, owner));
	assert_int_equal(count_of(&op, lists, LIST_DROP) + count_of(&op, lists, LIST_DLP), 0);
	assert_non_null(rule_list_remove(&op, lists, LIST_DROP, owner, SLICE("99")));
	rule_lists_free(lists);
	engine_close(engine);
}

static enum rate_measure charge(struct limiter *limiter, uint32_t subject)
{
	struct rate_charge one = {.limit = {3600000, {2}}, .amounts = {1}};
	uint8_t digest[SHA256_SIZE];
	sha256_of(slice_of(&subject, sizeof(subject)), digest);
	memcpy(one.key, digest, sizeof(one.key));
	return limiter_charge(limiter, &one, false);
}

static void a_flood_of_senders_does_not_free_a_heavy_one(void **state)
{
	AUTO_OP(op, "test");
	struct limiter *limiter;
	assert_null(limiter_open(&op, &limiter));
	assert_int_equal(charge(limiter, 0), RATE_MEASURES);
	for (uint32_t i = 0; i < 400000; i++)
		assert_int_equal(charge(limiter, i), RATE_MEASURES);
	assert_int_equal(charge(limiter, 0), RATE_MESSAGES);
	limiter_close(limiter);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(another_node_sees_a_change_when_its_cache_expires),
		cmocka_unit_test(lists_are_bounded_and_can_be_purged),
		cmocka_unit_test(a_flood_of_senders_does_not_free_a_heavy_one),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
