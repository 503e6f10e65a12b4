/* Tests how the outbox merges the notifications of an account. */

#include "testing/test.h"

#include "storage/bus/outbox.h"

static void the_groups_are_skipped_only_if_both_notifications_skip_them(void **state)
{
	struct outbox outbox = {0};
	outbox_init(&outbox, 1);
	for (unsigned skips = 0; skips < 4; skips++) {
		struct queued_notification merged;
		outbox_put(&outbox,
			&(struct queued_notification){{.modseq = 1, .skips_groups = skips & 1}});
		outbox_put(&outbox,
			&(struct queued_notification){{.modseq = 2, .skips_groups = skips & 2}});
		assert_int_equal(outbox_take(&outbox, &merged, 1), 1);
		assert_int_equal(merged.hint.skips_groups, skips == 3);
	}
	outbox_done(&outbox);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_groups_are_skipped_only_if_both_notifications_skip_them),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
