/* dc2 takes over the queue of dc1. */

#include "testing/test.h"

#include <stdlib.h>

#include "base/clock.h"
#include "storage/engine/site_orders.h"
#include "mta/queue/internal.h"
#include "testing/two_sites.h"

struct node {
	struct op *op;
	struct queue *queue;
	unsigned sent, doubted, reports;
	size_t last_size;
};

struct world {
	struct two_sites sites;
	struct node lost, heir;
};

static struct queue_route route(struct op *op, void *context, struct slice sender,
	struct slice recipient, struct slice name)
{
	return (struct queue_route){.destination = SLICE("anywhere")};
}

static void deliver(struct op *op, void *context, struct queue_attempt *attempt)
{
	struct node *node = context;
	struct queue_recipient *recipient = attempt->item->recipients;
	recipient->state = QUEUE_DELIVERED;
	node->sent++;
	node->doubted += recipient->doubt == DOUBT_FAILOVER;
	node->last_size = attempt->content.len;
}

static bool wants_report(const struct queue_item *item, const struct queue_recipient *recipient)
{
	return false;
}

static struct error *report(
	struct op *op, void *context, const struct queue_item *item, struct slice content)
{
	((struct node *)context)->reports++;
	return NULL;
}

static void start(struct node *node, struct mail_world *mail, bool is_local_only)
{
	const struct queue_carrier carrier = {
		route, deliver, wants_report, report, node, is_local_only};
	node->op = &mail->op;
	node->queue = queue_new(mail->store, "node", &carrier);
	assert_null(queue_keep_leases(node->op, node->queue));
}

static void restart(struct node *node, struct mail_world *mail, bool is_local_only)
{
	assert_null(queue_release(node->op, node->queue));
	queue_free(node->queue);
	start(node, mail, is_local_only);
}

static int set_up(void **state)
{
	struct world *w = HEAP_NEW(struct world);
	*w = (struct world){0};
	queue_config = (struct queue_config){.lifetime_ms = 86400000,
		.retry_max_ms = 3600000,
		.lease_ms = 600000,
		.concurrency = 4,
		.destination_concurrency = 4};
	two_sites_open(&w->sites);
	start(&w->lost, &w->sites.nodes[0], false);
	start(&w->heir, &w->sites.nodes[1], false);
	*state = w;
	return 0;
}

static int tear_down(void **state)
{
	struct world *w = *state;
	queue_free(w->lost.queue);
	queue_free(w->heir.queue);
	two_sites_close(&w->sites);
	free(w);
	return 0;
}

static void inherit(struct node *node)
{
	for (bool has_more = true; has_more;)
		assert_null(queue_inherit(node->op, node->queue, &has_more));
}

static void run(struct node *node)
{
	inherit(node);
	assert_null(queue_keep_leases(node->op, node->queue));
	for (bool has_more = true; has_more;)
		assert_null(queue_scan(node->op, node->queue, &has_more));
	for (struct queue_job *job; (job = queue_take(node->queue, 0));)
		assert_null(queue_work(node->op, node->queue, job));
}

/* It has two groups. */
static struct uuid given_mail(struct world *w, size_t size, uint64_t release_us)
{
	struct queue_target targets[] = {{.recipient.address = SLICE("x@a.example")},
		{.recipient.address = SLICE("x@b.example")}};
	char *content = arena_alloc(&w->lost.op->arena, size);
	memset(content, 'x', size);
	struct queue_request request = {.id = uuid_v7(),
		.envelope.release_us = release_us,
		.content = slice_of(content, size),
		.targets = targets,
		.target_count = ARRAY_SIZE(targets)};
	assert_null(queue_add(w->lost.op, w->lost.queue, &request));
	return request.id;
}

static void when_failed_over(struct world *w)
{
	two_sites_cut(&w->sites, true);
	two_sites_fail_over(&w->sites, 1);
}

static size_t count_findings(struct node *node)
{
	struct buf findings = buf_in(&node->op->arena);
	assert_null(queue_find_faults(node->op, node->queue, &findings));
	return findings.len / sizeof(struct slice);
}

static size_t list(struct node *node, enum queue_phase phase, struct queue_item **ret_items)
{
	struct queue_page page = {.limit = 100};
	size_t count;
	assert_null(queue_list(node->op, node->queue, &(struct queue_filter){.phase = phase}, &page,
		ret_items, &count));
	return count;
}

static void mail_is_sent_once_and_only_after_the_failover(void **state)
{
	struct world *w = *state;
	given_mail(w, KIB(100), 0);
	two_sites_cut(&w->sites, true);
	run(&w->heir);
	assert_int_equal(w->heir.sent, 0);
	two_sites_fail_over(&w->sites, 1);
	run(&w->heir);
	assert_int_equal(w->heir.doubted, 2);
	assert_int_equal(w->heir.last_size, KIB(100));
	restart(&w->heir, &w->sites.nodes[1], false);
	run(&w->heir);
	two_sites_cut(&w->sites, false);
	run(&w->lost);
	assert_int_equal(w->heir.sent, 2);
	assert_int_equal(w->lost.sent, 0);
}

static void holds_release_times_and_ages_are_kept(void **state)
{
	struct world *w = *state;
	struct queue_item *items, *original;
	uint64_t release_us = clock_realtime_us() + 3600 * US_PER_S, recipients;
	size_t count;
	const struct queue_filter held = {.id = given_mail(w, 10, 0)};
	given_mail(w, 10, release_us);
	assert_null(queue_change(w->lost.op, w->lost.queue, QUEUE_HOLD, &held,
		&(struct queue_page){.limit = 10}, &recipients));
	assert_null(queue_show(w->lost.op, w->lost.queue, held.id, &original, &count));
	when_failed_over(w);
	run(&w->heir);
	assert_int_equal(w->heir.sent, 0);
	assert_int_equal(list(&w->heir, PHASE_HELD, &items), 2);
	assert_int_equal(items->envelope.accepted_us, original->envelope.accepted_us);
	assert_int_equal(list(&w->heir, PHASE_SCHEDULED, &items), 2);
	assert_int_equal(items->envelope.release_us, release_us);
	assert_non_null(queue_show(w->heir.op, w->heir.queue, held.id, &items, &count));
}

static void pending_reports_and_idempotency_keys_are_kept(void **state)
{
	struct world *w = *state;
	struct queue_item *items;
	struct queue_target targets[] = {{.recipient = {.address = SLICE("x@a.example"),
						  .state = QUEUE_FAILED,
						  .owes_report = true}},
		{.recipient = {.address = SLICE("y@example.org"),
			 .account = uuid_v7(),
			 .once_key = SLICE("key")}}};
	struct queue_request request = {
		.id = uuid_v7(), .content = SLICE("x"), .targets = targets, .target_count = 2};
	assert_null(queue_add(w->lost.op, w->lost.queue, &request));
	when_failed_over(w);
	inherit(&w->heir);
	assert_int_equal(list(&w->heir, PHASE_ANY, &items), 1);
	assert_true(slice_equal(items->recipients->once_key, SLICE("key")));
	run(&w->heir);
	assert_int_equal(w->heir.reports, 1);
	assert_int_equal(w->heir.sent, 1);
}

static void write_row(
	struct world *w, struct uuid id, struct slice key, const struct engine_row *row)
{
	struct op *op = w->lost.op;
	struct mutations rows = {.arena = &op->arena};
	if (row)
		mutations_put(&rows, &queue_mail_table, key_id(&op->arena, id), key, row->value,
			uuid_made_at_us(id) + 20);
	else
		mutations_delete(&rows, &queue_mail_table, key_id(&op->arena, id), key,
			uuid_made_at_us(id) + 10);
	assert_null(engine_write(w->lost.queue->engine, op, rows.items, rows.count, DURABLE));
}

/* Leaves the row in dc1 only, and fails dc1 over. */
static void when_failed_over_without(struct world *w, struct uuid id, struct slice key)
{
	struct op *op = w->lost.op;
	struct engine_row row;
	bool found;
	assert_null(engine_get(w->lost.queue->engine, op, &queue_mail_table, key_id(&op->arena, id),
		key, READ_NORMAL, &found, &row));
	write_row(w, id, key, NULL);
	when_failed_over(w);
	write_row(w, id, key, &row);
}

static void mail_whose_content_has_not_arrived_is_left(void **state)
{
	struct world *w = *state;
	when_failed_over_without(
		w, given_mail(w, 10, 0), key_kind_row(&w->lost.op->arena, QUEUE_CONTENT));
	run(&w->heir);
	assert_int_equal(w->heir.sent, 0);
	assert_int_equal(count_findings(&w->heir), 1);
	two_sites_cut(&w->sites, false);
	run(&w->lost);
	run(&w->heir);
	assert_int_equal(w->lost.sent, 2);
	assert_int_equal(count_findings(&w->heir), 0);
}

static void a_group_that_has_not_arrived_is_not_deleted_with_the_others(void **state)
{
	struct world *w = *state;
	when_failed_over_without(
		w, given_mail(w, 10, 0), key_queue_group(&w->lost.op->arena, QUEUE_GROUP, 1));
	run(&w->heir);
	assert_int_equal(w->heir.sent, 1);
	two_sites_cut(&w->sites, false);
	run(&w->lost);
	assert_int_equal(w->lost.sent, 1);
}

static void a_node_that_cannot_send_leaves_the_mail_to_one_that_can(void **state)
{
	struct world *w = *state;
	struct node sender = {0};
	given_mail(w, 10, 0);
	restart(&w->heir, &w->sites.nodes[1], true);
	assert_int_equal(w->heir.queue->own->shard, 1);
	when_failed_over(w);
	run(&w->heir);
	assert_int_equal(count_findings(&w->heir), 1);
	start(&sender, &w->sites.nodes[1], false);
	run(&sender);
	assert_int_equal(w->heir.sent, 0);
	assert_int_equal(sender.sent, 2);
	queue_free(sender.queue);
}

static void mail_accepted_during_a_cut_is_counted_until_it_is_sent(void **state)
{
	struct world *w = *state;
	given_mail(w, 10, 0);
	assert_int_equal(queue_count_unreplicated(w->lost.queue), 0);
	two_sites_cut(&w->sites, true);
	given_mail(w, 10, 0);
	assert_int_equal(queue_count_unreplicated(w->lost.queue), 2);
	run(&w->lost);
	assert_int_equal(queue_count_unreplicated(w->lost.queue), 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(mail_is_sent_once_and_only_after_the_failover),
		TEST(holds_release_times_and_ages_are_kept),
		TEST(pending_reports_and_idempotency_keys_are_kept),
		TEST(mail_whose_content_has_not_arrived_is_left),
		TEST(a_group_that_has_not_arrived_is_not_deleted_with_the_others),
		TEST(a_node_that_cannot_send_leaves_the_mail_to_one_that_can),
		TEST(mail_accepted_during_a_cut_is_counted_until_it_is_sent),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
