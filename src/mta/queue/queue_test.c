/* What a server test cannot reach: damaged rows, a failed add, and what is left afterwards. */

#include "testing/test.h"

#include <stdlib.h>

#include "base/clock.h"
#include "mta/queue/internal.h"
#include "testing/engine_fault.h"
#include "testing/engine_memory.h"
#include "testing/mail_world.h"

struct world {
	struct mail_world mail;
	struct queue *queue;
	unsigned sent;
	bool defers;
	unsigned events, failing_events;
	unsigned reports;
	unsigned lookups;
};

static struct queue_route route(struct op *op, void *context, struct slice sender,
	struct slice recipient, struct slice name)
{
	return (struct queue_route){.destination = SLICE("example.net")};
}

static void deliver(struct op *op, void *context, struct queue_attempt *attempt)
{
	struct world *w = context;
	if (w->defers)
		return;
	assert_true(attempt->may_finish(attempt->context));
	attempt->item->recipients[0].state = QUEUE_DELIVERED;
	w->sent++;
}

static bool wants_report(const struct queue_item *item, const struct queue_recipient *recipient)
{
	return false;
}

static void start(struct world *w)
{
	const struct queue_carrier carrier = {route, deliver, wants_report, NULL, w, false};
	w->queue = queue_new(w->mail.store, "node", &carrier);
	assert_null(queue_keep_leases(&w->mail.op, w->queue));
}

static int set_up(void **state)
{
	struct world *w = HEAP_NEW(struct world);
	*w = (struct world){0};
	queue_config = (struct queue_config){.lifetime_ms = 86400000,
		.lease_ms = 10000,
		.concurrency = 4,
		.destination_concurrency = 4};
	/* A slot has just begun, so it does not end during the test. */
	clock_set_skew_us((int64_t)(QUEUE_SLOT_US - clock_realtime_us() % QUEUE_SLOT_US));
	mail_world_open(&w->mail, fault_engine_new(memory_engine_new(true), 1), NULL, 0);
	start(w);
	*state = w;
	return 0;
}

static int tear_down(void **state)
{
	struct world *w = *state;
	clock_set_skew_us(0);
	queue_free(w->queue);
	mail_world_close(&w->mail);
	free(w);
	return 0;
}

static struct error *add(struct world *w, struct uuid id)
{
	struct queue_target target = {.recipient.address = SLICE("x@example.net")};
	struct queue_request request = {.id = id,
		.content = SLICE("Subject: x\r\n"),
		.targets = &target,
		.target_count = 1};
	return queue_add(&w->mail.op, w->queue, &request);
}

static void run_until_idle(struct world *w)
{
	struct op *op = &w->mail.op;
	for (int round = 0; round < 3; round++) {
		w->queue->swept_ns = 0;
		assert_null(queue_keep_leases(op, w->queue));
		for (bool has_more = true; has_more;)
			assert_null(queue_scan(op, w->queue, &has_more));
		for (struct queue_job *job; (job = queue_take(w->queue, 0));)
			assert_null(queue_work(op, w->queue, job));
	}
}

static size_t count_partitions(struct world *w, const struct table *table)
{
	struct slice *partitions;
	struct engine_rows rows;
	size_t count, live = 0;
	assert_null(engine_partitions(
		w->mail.engine, &w->mail.op, table, SLICE_NONE, 100, &partitions, &count));
	for (size_t i = 0; i < count; i++) {
		assert_null(engine_scan(w->mail.engine, &w->mail.op, table, partitions[i],
			SLICE_NONE, SLICE_NONE, 1, false, READ_NORMAL, &rows));
		live += rows.count;
	}
	return live;
}

static void sent_mail_leaves_no_rows_once_its_slot_has_passed(void **state)
{
	struct world *w = *state;
	assert_null(add(w, uuid_v7()));
	run_until_idle(w);
	assert_int_equal(count_partitions(w, &queue_mail_table), 0);
	assert_int_equal(count_partitions(w, &queue_slot_table), 1);
	queue_free(w->queue);
	clock_set_skew_us(600 * US_PER_S);
	start(w);
	run_until_idle(w);
	assert_int_equal(count_partitions(w, &queue_slot_table), 0);
	assert_int_equal(w->sent, 1);
}

static struct error *find_owners_at_second_try(
	struct op *op, void *context, struct queue_item *item)
{
	struct world *w = context;
	assert_int_equal(w->sent, 0);
	return w->lookups++ ? NULL : op_fail(op, ERR_UNAVAILABLE, "no directory");
}

static void mail_whose_owners_cannot_be_found_is_deferred(void **state)
{
	struct world *w = *state;
	w->queue->carrier.find_owners = find_owners_at_second_try;
	assert_null(add(w, uuid_v7()));
	run_until_idle(w);
	assert_int_equal(w->lookups, 2);
	assert_int_equal(w->sent, 1);
}

static unsigned wants_event(void *context, const struct queue_recipient *recipient)
{
	return PENDING_EVENT;
}

static struct error *publish(struct op *op, void *context, struct queue_item *item,
	enum queue_pending_work debt, struct slice content)
{
	struct world *w = context;
	w->events++;
	return w->events <= w->failing_events ? op_fail(op, ERR_UNAVAILABLE, "the home is away")
					      : NULL;
}

static void an_event_outlives_the_node(void **state)
{
	struct world *w = *state;
	w->queue->carrier.debts_for = wants_event;
	w->queue->carrier.settle = publish;
	w->failing_events = 1;
	assert_null(add(w, uuid_v7()));
	assert_non_null(queue_work(&w->mail.op, w->queue, queue_take(w->queue, 0)));
	assert_int_equal(count_partitions(w, &queue_mail_table), 1);
	queue_free(w->queue);
	start(w);
	w->queue->carrier.settle = publish;
	run_until_idle(w);
	assert_int_equal(w->events, 2);
	assert_int_equal(w->sent, 1);
	assert_int_equal(count_partitions(w, &queue_mail_table), 0);
}

static struct error *fail_to_check(
	struct op *op, void *context, const struct queue_item *item, bool *ret_is_suspended)
{
	*ret_is_suspended = false;
	return op_fail(op, ERR_UNAVAILABLE, "the home is away");
}

static void mail_waits_while_the_senders_account_cannot_be_read(void **state)
{
	struct world *w = *state;
	queue_config.retry_min_ms = queue_config.retry_max_ms = 600000;
	w->queue->carrier.check_suspended = fail_to_check;
	assert_null(add(w, uuid_v7()));
	run_until_idle(w);
	assert_int_equal(w->sent, 0);

	queue_free(w->queue);
	clock_set_skew_us(3600 * US_PER_S);
	start(w);
	run_until_idle(w);
	assert_int_equal(w->sent, 1);
}

static bool always_wants_report(
	const struct queue_item *item, const struct queue_recipient *recipient)
{
	return true;
}

static struct error *fail_first_report(
	struct op *op, void *context, const struct queue_item *item, struct slice content)
{
	struct world *w = context;
	return w->reports++ ? NULL : op_fail(op, ERR_UNAVAILABLE, "the store is away");
}

static void mail_stays_until_its_report_is_queued(void **state)
{
	struct world *w = *state;
	w->queue->carrier.wants_report = always_wants_report;
	w->queue->carrier.report = fail_first_report;
	assert_null(add(w, uuid_v7()));
	assert_non_null(queue_work(&w->mail.op, w->queue, queue_take(w->queue, 0)));

	queue_free(w->queue);
	start(w);
	w->queue->carrier.report = fail_first_report;
	run_until_idle(w);
	assert_int_equal(w->reports, 2);
	assert_int_equal(w->sent, 1);
	assert_int_equal(count_partitions(w, &queue_mail_table), 0);
}

static void lose_lease(void *context)
{
	struct lease *lease = context;
	lease->is_lost = true;
}

static void mail_is_not_acknowledged_if_the_lease_ends_during_its_write(void **state)
{
	struct world *w = *state;
	fault_on_step(w->mail.engine, lose_lease, w->queue->leases);
	const struct error *err = add(w, uuid_v7());
	fault_on_step(w->mail.engine, NULL, NULL);
	assert_non_null(err);
	assert_int_equal(err->kind, ERR_UNCERTAIN);
}

static void mail_that_was_not_acknowledged_is_not_sent(void **state)
{
	struct world *w = *state;
	fault_on_call(w->mail.engine, FAULT_WRITES, 1, FAULT_UNCERTAIN_APPLIED);
	assert_non_null(add(w, uuid_v7()));
	run_until_idle(w);
	assert_int_equal(w->sent, 0);
	assert_int_equal(count_partitions(w, &queue_mail_table), 0);
}

static void a_node_that_has_lost_its_shard_discards_nothing(void **state)
{
	struct world *w = *state;
	fault_on_call(w->mail.engine, FAULT_WRITES, 1, FAULT_UNCERTAIN_APPLIED);
	assert_non_null(add(w, uuid_v7()));
	struct queue *former = w->queue;
	start(w);
	assert_null(queue_keep_leases(&w->mail.op, former));
	assert_non_null(queue_work(&w->mail.op, former, queue_take(former, 0)));
	assert_int_equal(former->job_count, 0);
	queue_free(former);
	run_until_idle(w);
	assert_int_equal(w->sent, 1);
}

static void check_damage_is_kept_until_deleted(struct world *w, bool is_lost)
{
	struct op *op = &w->mail.op;
	const struct queue_filter damaged = {.phase = PHASE_DAMAGED};
	struct queue_page page = {.limit = 10};
	struct buf findings = buf_in(&op->arena);
	struct uuid id = uuid_v7();
	struct queue_item *items;
	uint64_t recipients;
	size_t count;
	assert_null(add(w, id));
	struct mutations rows = {.arena = &op->arena};
	mutations_put(&rows, &queue_mail_table, key_id(&op->arena, id),
		key_queue_group(&op->arena, QUEUE_GROUP, 0), SLICE("\x09\xff"),
		uuid_made_at_us(id) + 100);
	rows.items[0].is_delete = is_lost;
	assert_null(engine_write(w->mail.engine, op, rows.items, rows.count, DURABLE));
	run_until_idle(w);
	assert_null(queue_list(op, w->queue, &damaged, &page, &items, &count));
	assert_true(count > 0 && uuid_equal(items[0].id, id));
	assert_null(queue_find_faults(op, w->queue, &findings));
	assert_int_equal(findings.len, sizeof(struct slice));

	assert_null(queue_change(op, w->queue, QUEUE_DELETE, &damaged, &page, &recipients));
	run_until_idle(w);
	findings.len = 0;
	assert_null(queue_find_faults(op, w->queue, &findings));
	assert_null(queue_list(op, w->queue, &damaged, &page, &items, &count));
	assert_int_equal(count + findings.len + w->sent, 0);
}

static void damaged_mail_is_reported_and_kept_until_it_is_deleted(void **state)
{
	check_damage_is_kept_until_deleted(*state, false);
}

static void a_lost_group_row_is_damage(void **state)
{
	check_damage_is_kept_until_deleted(*state, true);
}

static struct world *racing;
static const struct engine_ops *plain_ops;
static bool has_read_entries;

static struct error *work_once(struct engine *engine)
{
	engine->ops = plain_ops;
	struct queue_job *job = queue_take(racing->queue, 0);
	assert_non_null(job);
	AUTO_OP(work, "test");
	assert_null(queue_work(&work, racing->queue, job));
	return NULL;
}

/* The waiting job runs just after the first entries have been read. */
static struct error *scan_then_work(struct engine *engine, struct op *op, const struct table *table,
	struct slice partition, struct slice from, struct slice to, size_t limit, bool backwards,
	enum read_level level, struct engine_rows *ret_rows)
{
	TRY(plain_ops->scan(
		engine, op, table, partition, from, to, limit, backwards, level, ret_rows));
	if (table != &queue_slot_table || !ret_rows->count)
		return NULL;
	return work_once(engine);
}

/* The waiting job runs after the first entries have been visited. */
static struct error *work_then_scan(struct engine *engine, struct op *op, const struct table *table,
	struct slice partition, struct slice from, struct slice to, size_t limit, bool backwards,
	enum read_level level, struct engine_rows *ret_rows)
{
	if (table == &queue_slot_table && has_read_entries)
		TRY(work_once(engine));
	TRY(plain_ops->scan(
		engine, op, table, partition, from, to, limit, backwards, level, ret_rows));
	has_read_entries |= table == &queue_slot_table && ret_rows->count;
	return NULL;
}

static void mail_that_is_postponed_during_a_listing_is_listed_once(void **state)
{
	struct world *w = racing = *state;
	struct engine_ops racing_ops = *(plain_ops = w->mail.engine->ops);
	struct queue_page page = {.limit = 10};
	struct queue_item *items;
	size_t count;
	racing_ops.scan = work_then_scan;
	queue_config.retry_min_ms = queue_config.retry_max_ms = 2 * QUEUE_SLOT_US / 1000;
	w->defers = true;
	assert_null(add(w, uuid_v7()));
	w->mail.engine->ops = &racing_ops;
	assert_null(queue_list(
		&w->mail.op, w->queue, &(struct queue_filter){0}, &page, &items, &count));
	assert_ptr_equal(w->mail.engine->ops, plain_ops);
	assert_int_equal(count, 1);
}

static void mail_that_is_rescheduled_during_a_listing_is_listed(void **state)
{
	struct world *w = racing = *state;
	struct engine_ops racing_ops = *(plain_ops = w->mail.engine->ops);
	racing_ops.scan = scan_then_work;
	queue_config.retry_min_ms = 1000;
	w->defers = true;
	assert_null(add(w, uuid_v7()));
	w->mail.engine->ops = &racing_ops;
	/* The second listing finds both of its entries. */
	for (int i = 0; i < 2; i++) {
		struct queue_page page = {.limit = 10};
		struct queue_item *items;
		size_t count;
		assert_null(queue_list(
			&w->mail.op, w->queue, &(struct queue_filter){0}, &page, &items, &count));
		assert_int_equal(count, 1);
		assert_int_equal(items->group.attempts, 1);
	}
}

static struct queue_item read_item(struct world *w, struct uuid id)
{
	struct queue_item item;
	enum item_presence presence;
	assert_null(item_read(&w->mail.op, w->mail.engine, id, 0, false, &item, &presence));
	assert_int_equal(presence, ITEM_PRESENT);
	return item;
}

static void late_writes_of_a_former_owner_lose(void **state)
{
	struct world *w = *state;
	struct uuid id = uuid_v7();
	queue_config.retry_min_ms = 60000;
	w->defers = true;
	assert_null(add(w, id));
	struct queue_item stalled = read_item(w, id);
	queue_free(w->queue);
	start(w);
	run_until_idle(w);
	struct mutations late = {.arena = &w->mail.op.arena};
	for (int i = 0; i < 4; i++)
		item_put_group(&late, &stalled);
	assert_null(engine_write(w->mail.engine, &w->mail.op, &late.items[3], 1, DURABLE));
	assert_int_equal(read_item(w, id).group.attempts, 1);
}

static void a_command_is_sent_again_if_its_outcome_is_unknown(void **state)
{
	struct world *w = *state;
	struct queue_page page = {.limit = 10};
	uint64_t recipients;
	queue_config.retry_min_ms = 60000;
	w->defers = true;
	assert_null(add(w, uuid_v7()));
	run_until_idle(w);
	w->defers = false;
	fault_on_call(w->mail.engine, FAULT_CAS, 1, FAULT_UNCERTAIN_NOT_APPLIED);
	assert_null(queue_change(
		&w->mail.op, w->queue, QUEUE_FLUSH, &(struct queue_filter){0}, &page, &recipients));
	run_until_idle(w);
	assert_int_equal(w->sent, 1);
}

static struct error *order(struct op *op, struct queue *queue, enum queue_action action)
{
	return queue_change(op, queue, action, &(struct queue_filter){0},
		&(struct queue_page){.limit = 10}, &(uint64_t){0});
}

static void a_command_outlives_the_owner_that_took_it(void **state)
{
	struct world *w = *state;
	queue_config.retry_min_ms = queue_config.retry_max_ms = 600000;
	w->defers = true;
	assert_null(add(w, uuid_v7()));
	run_until_idle(w);
	w->defers = false;
	assert_null(order(&w->mail.op, w->queue, QUEUE_FLUSH));
	assert_null(queue_keep_leases(&w->mail.op, w->queue));
	queue_free(w->queue);
	start(w);
	run_until_idle(w);
	assert_int_equal(w->sent, 1);
	struct shard_row *rows;
	assert_null(shards_read(&w->mail.op, w->mail.engine, &rows, &(uint32_t){0}));
	assert_int_equal(rows->state.commands.len, 0);
}

static enum queue_action rival_action;

/* Another node gives its order between our read and our write. */
static struct error *order_then_write(struct engine *engine, struct op *op,
	const struct mutation *rows, size_t count, enum engine_durability durability)
{
	struct queue *rival = queue_new(racing->mail.store, "rival", &racing->queue->carrier);
	engine->ops = plain_ops;
	assert_null(order(op, rival, rival_action));
	queue_free(rival);
	return plain_ops->write(engine, op, rows, count, durability);
}

static void of_two_orders_at_once_the_one_that_sends_less_wins(void **state)
{
	struct world *w = racing = *state;
	struct engine_ops racing_ops = *(plain_ops = w->mail.engine->ops);
	racing_ops.write = order_then_write;
	for (int is_ours = 0; is_ours < 2; is_ours++) {
		struct uuid id = uuid_v7();
		assert_null(add(w, id));
		assert_null(order(&w->mail.op, w->queue, QUEUE_HOLD));
		rival_action = is_ours ? QUEUE_RELEASE : QUEUE_DELETE;
		w->mail.engine->ops = &racing_ops;
		assert_null(order(&w->mail.op, w->queue, is_ours ? QUEUE_DELETE : QUEUE_RELEASE));
		assert_int_equal(read_item(w, id).control.order, ORDER_DELETE);
	}
}

static void a_listing_that_skips_empty_slots_finds_every_mail(void **state)
{
	static const uint64_t minutes[] = {3, 4, 5, 12, 13, 14, 38, 150, 240};
	struct world *w = *state;
	struct queue_page page = {.limit = 100};
	size_t listed = 0;
	w->defers = true;
	for (size_t i = 0; i < ARRAY_SIZE(minutes); i++) {
		queue_config.retry_min_ms = queue_config.retry_max_ms = minutes[i] * 60000;
		assert_null(add(w, uuid_v7()));
		run_until_idle(w);
	}
	w->mail.engine->is_shared = true;
	do {
		struct queue_item *items;
		size_t count;
		page.after = page.next;
		assert_null(queue_list(
			&w->mail.op, w->queue, &(struct queue_filter){0}, &page, &items, &count));
		listed += count;
	} while (page.next.len);
	assert_int_equal(listed, ARRAY_SIZE(minutes));
}

static unsigned slot_reads_left;

/* So slow that a step's deadline passes after some reads of the index. */
static struct error *scan_slowly(struct engine *engine, struct op *op, const struct table *table,
	struct slice partition, struct slice from, struct slice to, size_t limit, bool backwards,
	enum read_level level, struct engine_rows *ret_rows)
{
	if (table == &queue_slot_table && !slot_reads_left)
		return op_fail(op, ERR_TIMEOUT, "no answer in time");
	slot_reads_left -= table == &queue_slot_table;
	return plain_ops->scan(
		engine, op, table, partition, from, to, limit, backwards, level, ret_rows);
}

/* Leaves w->queue with its own shard and `count` that it has adopted. */
static void adopt_shards(struct world *w, unsigned count, void (*fill)(struct world *w))
{
	struct op *op = &w->mail.op;
	struct queue *heir = w->queue;
	w->mail.engine->is_shared = true;
	for (unsigned i = 0; i < count; i++) {
		start(w);
		if (fill)
			fill(w);
		queue_free(w->queue);
	}
	w->queue = heir;
	heir->surveyed_ns = 0;
	assert_null(queue_keep_leases(op, heir));
	for (unsigned shard = 1; shard <= count; shard++)
		heir->sightings[shard].since_ns -= queue_config.lease_ms * NS_PER_MS;
	heir->surveyed_ns = 0;
	assert_null(queue_keep_leases(op, heir));
	assert_int_equal(heir->leases->shard, count);
}

static unsigned count_empty_shards(struct world *w)
{
	struct shard_row *rows;
	uint32_t count, empty = 0;
	assert_null(shards_read(&w->mail.op, w->mail.engine, &rows, &count));
	for (uint32_t i = 0; i < count; i++)
		empty += rows[i].state.is_empty;
	return empty;
}

static void adopted_shards_are_released_although_the_store_is_slow(void **state)
{
	struct world *w = *state;
	struct op *op = &w->mail.op;
	struct engine_ops slow_ops = *(plain_ops = w->mail.engine->ops);
	slow_ops.scan = scan_slowly;
	adopt_shards(w, 8, NULL);
	w->mail.engine->ops = &slow_ops;
	for (bool has_more = true; has_more;) {
		slot_reads_left = 40;
		assert_null(queue_scan(op, w->queue, &has_more));
	}
	w->mail.engine->ops = plain_ops;
	assert_null(queue_keep_leases(op, w->queue));
	assert_int_equal(count_empty_shards(w), 8);
}

static void defer_one(struct world *w)
{
	assert_null(add(w, uuid_v7()));
	run_until_idle(w);
}

static void an_adopted_shard_is_kept_while_it_has_mail(void **state)
{
	struct world *w = *state;
	queue_config.retry_min_ms = queue_config.retry_max_ms = 3 * 3600 * 1000;
	w->defers = true;
	adopt_shards(w, 1, defer_one);
	run_until_idle(w);
	assert_false(w->queue->leases->is_drained);
	assert_int_equal(count_empty_shards(w), 0);
}

static const struct engine_ops *unwatched;
static unsigned entries_written, groups_after_entries;

static struct error *watch_order(struct engine *engine, struct op *op, const struct mutation *rows,
	size_t count, enum engine_durability durability)
{
	bool has_entry = false, has_group = false;
	for (size_t i = 0; i < count; i++) {
		has_entry |= rows[i].table == &queue_slot_table && !rows[i].is_delete;
		has_group |= rows[i].table == &queue_mail_table;
	}
	groups_after_entries += has_group && entries_written && !has_entry;
	entries_written += has_entry && durability == DURABLE;
	return unwatched->write(engine, op, rows, count, durability);
}

/* Rows of one write may land in any order, and a group whose entry is lost is never attempted. */
static void a_rescheduled_group_names_its_entry_only_when_that_is_durable(void **state)
{
	static struct engine_ops ops;
	struct world *w = *state;
	queue_config.retry_min_ms = queue_config.retry_max_ms = 600000;
	w->mail.engine->is_atomic = false;
	w->defers = true;
	assert_null(add(w, uuid_v7()));

	unwatched = w->mail.engine->ops;
	ops = *unwatched;
	ops.write = watch_order;
	w->mail.engine->ops = &ops;
	assert_null(queue_work(&w->mail.op, w->queue, queue_take(w->queue, 0)));
	w->mail.engine->ops = unwatched;
	assert_int_equal(entries_written, 1);
	assert_int_equal(groups_after_entries, 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(sent_mail_leaves_no_rows_once_its_slot_has_passed),
		TEST(mail_that_is_rescheduled_during_a_listing_is_listed),
		TEST(mail_that_is_postponed_during_a_listing_is_listed_once),
		TEST(late_writes_of_a_former_owner_lose),
		TEST(adopted_shards_are_released_although_the_store_is_slow),
		TEST(an_adopted_shard_is_kept_while_it_has_mail),
		TEST(a_command_is_sent_again_if_its_outcome_is_unknown),
		TEST(mail_waits_while_the_senders_account_cannot_be_read),
		TEST(mail_stays_until_its_report_is_queued),
		TEST(mail_is_not_acknowledged_if_the_lease_ends_during_its_write),
		TEST(mail_that_was_not_acknowledged_is_not_sent),
		TEST(a_node_that_has_lost_its_shard_discards_nothing),
		TEST(an_event_outlives_the_node),
		TEST(mail_whose_owners_cannot_be_found_is_deferred),
		TEST(a_lost_group_row_is_damage),
		TEST(a_command_outlives_the_owner_that_took_it),
		TEST(of_two_orders_at_once_the_one_that_sends_less_wins),
		TEST(a_listing_that_skips_empty_slots_finds_every_mail),
		TEST(damaged_mail_is_reported_and_kept_until_it_is_deleted),
		TEST(a_rescheduled_group_names_its_entry_only_when_that_is_durable),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
