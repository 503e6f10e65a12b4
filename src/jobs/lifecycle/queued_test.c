/* A user's queued mail is counted and held beyond the first page of the queue. */

#include "jobs/lifecycle/queued.h"

#include "base/clock.h"
#include "base/log.h"
#include "mta/queue/steps.h"
#include "testing/engine_memory.h"
#include "testing/mail_world.h"

/* A count reads 500 groups of recipients at once, and a hold changes 10,000. */
#define GROUPS 10002

static struct queue_route route(struct op *op, void *context, struct slice sender,
	struct slice recipient, struct slice name)
{
	return (struct queue_route){.destination = SLICE("relay.example.net")};
}

/* Each recipient has a domain of its own, and so forms a group. */
static void given_scheduled_mail(struct op *op, const struct lifecycle *life)
{
	struct queue_request request = {.id = uuid_v7(),
		.envelope = {.submitter = life->user.account.uuid,
			.release_us = clock_realtime_us() + 3600 * US_PER_S},
		.content = SLICE("Subject: x\r\n"),
		.targets = ARENA_ARRAY(&op->arena, struct queue_target, GROUPS),
		.target_count = GROUPS};
	for (size_t i = 0; i < GROUPS; i++)
		request.targets[i] = (struct queue_target){
			.recipient.address = slice_printf(&op->arena, "x@n%zu.example.net", i)};
	assert_null(queue_add(op, life->queue, &request));
}

static void then_counts_are(
	struct op *op, const struct lifecycle *life, uint64_t scheduled, uint64_t held)
{
	struct queued_mail counts;
	assert_null(queued_mail_count(op, life, &counts));
	assert_int_equal(counts.due, 0);
	assert_int_equal(counts.scheduled, scheduled);
	assert_int_equal(counts.held, held);
}

static void every_page_of_scheduled_mail_is_counted_and_held(void **state)
{
	struct mail_world w;
	mail_world_open(&w, memory_engine_new(true), NULL, 0);
	const struct lifecycle life = {.user.account = {uuid_v7()},
		.store = w.store,
		.queue = queue_new(w.store, "node", &(struct queue_carrier){route})};
	assert_null(queue_keep_leases(&w.op, life.queue));
	given_scheduled_mail(&w.op, &life);
	then_counts_are(&w.op, &life, GROUPS, 0);

	assert_null(queued_mail_hold(&w.op, &life, true));
	then_counts_are(&w.op, &life, 0, GROUPS);
	queue_free(life.queue);
	mail_world_close(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_page_of_scheduled_mail_is_counted_and_held),
	};
	/* The lease outlasts the test, which does not renew it. */
	queue_config = (struct queue_config){.lifetime_ms = 86400000, .lease_ms = 900000};
	log_set_level(LOG_LEVEL_ERROR);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
