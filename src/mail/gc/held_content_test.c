/* Garbage collection spares content for as long as its hold lasts. */

#include "mail/store/content/held_content.h"

#include "base/clock.h"
#include "mail/gc/gc.h"
#include "storage/blob/row_checksum.h"
#include "testing/engine_memory.h"
#include "testing/mail_world.h"
#include "testing/maintenance.h"

static struct blob_id put(struct mail_world *w, uint64_t until_us, bool writes_hold)
{
	struct blob_id id;
	struct mutations rows = {.arena = &w->op.arena};
	assert_null(held_content_put(&w->op, w->store, SLICE("queued"), until_us, &rows, &id));
	if (writes_hold)
		assert_null(engine_write(w->engine, &w->op, rows.items, rows.count, DURABLE));
	return id;
}

static struct audit_report collect(struct mail_world *w)
{
	struct audit_report report;
	assert_null(mail_store_collect_orphans(&w->op, w->store, 1, &report));
	return report;
}

static void content_is_live_until_its_hold_ends(void **state)
{
	struct mail_world w = {0};
	mail_world_open(&w, memory_engine_new(true), NULL, 0);
	put(&w, 0, true);
	put(&w, clock_realtime_us() + 3600 * US_PER_S, true);
	clock_set_skew_us(60 * US_PER_S);
	struct audit_report report = collect(&w);
	assert_int_equal(report.live, 2);
	assert_int_equal(report.left, 0);
	clock_set_skew_us(7200 * US_PER_S);
	report = collect(&w);
	assert_int_equal(report.live, 1);
	assert_int_equal(report.left, 1);
	clock_set_skew_us(0);
	mail_world_close(&w);
}

static void content_without_its_hold_is_an_orphan(void **state)
{
	struct mail_world w = {0};
	mail_world_open(&w, memory_engine_new(true), NULL, 0);
	put(&w, 0, false);
	clock_set_skew_us(60 * US_PER_S);
	assert_int_equal(collect(&w).left, 1);
	clock_set_skew_us(0);
	mail_world_close(&w);
}

static void a_release_leaves_the_content_to_gc_and_can_be_repeated(void **state)
{
	struct mail_world w = {0};
	bool is_held;
	size_t removed;
	mail_world_open(&w, memory_engine_new(true), NULL, 0);
	struct blob_id id = put(&w, 0, true);
	assert_null(held_content_release(&w.op, w.store, id));
	assert_null(held_content_release(&w.op, w.store, id));
	assert_null(content_is_held(&w.op, w.engine, id, &is_held));
	assert_false(is_held);
	assert_null(
		mail_store_collect_garbage(&w.op, w.store, 3600 * US_PER_S, NULL, NULL, &removed));
	assert_int_equal(removed, 0);
	clock_set_skew_us(3 * 86400 * US_PER_S);
	assert_null(
		mail_store_collect_garbage(&w.op, w.store, 3600 * US_PER_S, NULL, NULL, &removed));
	assert_int_equal(removed, 1);
	assert_int_equal(collect(&w).blobs, 0);
	clock_set_skew_us(0);
	mail_world_close(&w);
}

static struct error *verify(struct mail_world *w, struct blob_id id, struct slice bytes)
{
	return row_checksum_verify(&w->op, w->engine, id, bytes);
}

static void a_renewed_hold_has_the_checksum(void **state)
{
	struct mail_world w = {0};
	struct slice content;
	mail_world_open(&w, memory_engine_new(true), NULL, 0);
	struct blob_id id = put(&w, 0, true);
	assert_null(held_content_read(&w.op, w.store, id, UINT64_MAX, &content));
	assert_null(held_content_release(&w.op, w.store, id));
	/* Without a hold, it could be a message that has lost its rows. */
	assert_non_null(verify(&w, id, content));

	/* The second renewal cannot read the content, and still keeps the checksum. */
	for (uint64_t round = 0; round < 2; round++) {
		assert_null(held_content_keep(&w.op, w.store, id, clock_realtime_us() + round));
		assert_null(verify(&w, id, content));
		assert_non_null(verify(&w, id, slice_from(content, 1)));
		assert_null(blob_remove(mail_store_blobs(w.store), &w.op, id));
	}
	mail_world_close(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(content_is_live_until_its_hold_ends),
		cmocka_unit_test(content_without_its_hold_is_an_orphan),
		cmocka_unit_test(a_release_leaves_the_content_to_gc_and_can_be_repeated),
		cmocka_unit_test(a_renewed_hold_has_the_checksum),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
