/* Mail that the server hands to its own intake, which defers it. No client would send it again. */

#include "testing/test.h"

#include <stdlib.h>

#include "mta/dispatch/outbound.h"
#include "mta/intake/intake.h"
#include "mta/intake/outbox.h"
#include "mta/limits/counter.h"
#include "mta/limits/limits.h"
#include "mta/queue/internal.h"
#include "mta/queue/manage.h"
#include "testing/engine_fault.h"
#include "testing/engine_memory.h"
#include "testing/mail_world.h"
#include "testing/resolver_memory.h"
#include "users/directory/accounts.h"
#include "users/directory/addresses/rewriting.h"

#define ALICE SLICE("alice@example.org")
#define FORWARD SLICE("alice@example.net")
#define CONTENT SLICE("Subject: x\r\n\r\nbody\r\n")

/* Alice forwards her mail. The counter of forwards has a store of its own, which is unavailable. */
struct world {
	struct mail_world mail, counted;
	struct accounts *counted_accounts;
	struct memory_resolver resolver;
	struct outbound *outbound;
	struct delivery_service service;
};

static void start(struct world *w)
{
	const struct outbound_options options = {.store = w->mail.store,
		.accounts = w->service.accounts,
		.resolver = &w->resolver.resolver,
		.sent = w->service.sent,
		.server_name = w->service.server_name};
	assert_null(outbound_open(&w->mail.op, &options, &w->outbound));
	w->service.queue = outbound_queue(w->outbound);
	assert_null(queue_keep_leases(&w->mail.op, w->service.queue));
}

static int set_up(void **state)
{
	struct world *w = *state = HEAP_NEW(struct world);
	struct op *op = &w->mail.op;
	sending_is_enabled = true;
	sending_forward_factor = 1;
	queue_config = (struct queue_config){.lifetime_ms = 86400000,
		.retry_min_ms = 300000,
		.retry_max_ms = 3600000,
		.lease_ms = 600000,
		.concurrency = 4,
		.destination_concurrency = 4};

	mail_world_open(&w->counted, fault_engine_new(memory_engine_new(true), 1), NULL, 0);
	w->counted_accounts = accounts_new(w->counted.store);
	fault_set_down(w->counted.engine, true);

	mail_world_open(&w->mail, memory_engine_new(true), NULL, 0);
	struct accounts *accounts = accounts_new(w->mail.store);
	const struct slice forward = FORWARD;
	assert_null(domain_create(op, accounts, SLICE("example.org")));
	assert_null(
		user_create(op, accounts, ALICE, &(struct password_record){0}, &w->mail.account));
	assert_null(forward_set(op, accounts, ALICE, &forward, 1));

	w->resolver = memory_resolver_in(&op->arena);
	memory_resolver_add(&w->resolver, SLICE("example.org"), DNS_MX,
		(struct dns_record){SLICE("mx.example.org")});
	w->service = (struct delivery_service){.store = w->mail.store,
		.accounts = accounts,
		.sent = sent_counter_new(w->counted_accounts),
		.server_name = "mx.example.org"};
	start(w);
	return 0;
}

static int tear_down(void **state)
{
	struct world *w = *state;
	outbound_close(w->outbound);
	sent_counter_free(w->service.sent);
	accounts_free(w->service.accounts);
	accounts_free(w->counted_accounts);
	mail_world_close(&w->mail);
	mail_world_close(&w->counted);
	free(w);
	return 0;
}

static void queue_for_outside(struct world *w, struct slice sender, struct slice address)
{
	struct delivery_target target = {.address = address, .kind = TARGET_OUTSIDE};
	struct delivery_recipient recipient = {
		.address = address, .targets = &target, .target_count = 1, .is_relayed = true};
	struct delivery_mail mail = {.sender = sender, .content = CONTENT};
	const struct intake_request request = {
		.mail = &mail, .recipients = &recipient, .recipient_count = 1};
	assert_true(intake_is_accepted(intake(&w->mail.op, &w->service, &request).replies));
}

static void attempt_one(struct world *w)
{
	AUTO_OP(op, "test");
	assert_null(queue_keep_leases(&op, w->service.queue));
	for (bool has_more = true; has_more;)
		assert_null(queue_scan(&op, w->service.queue, &has_more));
	struct queue_job *job = queue_take(w->service.queue, 0);
	assert_non_null(job);
	const struct error *err = queue_work(&op, w->service.queue, job);
	assert_true(!err || error_is_temporary(err));
}

static struct queue_recipient only_queued(struct world *w)
{
	struct queue_item *items;
	size_t count;
	assert_null(queue_list(&w->mail.op, w->service.queue, &(struct queue_filter){0},
		&(struct queue_page){.limit = 10}, &items, &count));
	assert_int_equal(count, 1);
	return items->recipients[0];
}

static void then_a_later_attempt_forwards_it(struct world *w)
{
	assert_null(queue_release(&w->mail.op, w->service.queue));
	outbound_close(w->outbound);
	sending_forward_factor = 0; /* forwards are no longer counted */
	start(w);
	assert_null(queue_change(&w->mail.op, w->service.queue, QUEUE_FLUSH,
		&(struct queue_filter){0}, &(struct queue_page){.limit = 10}, &(uint64_t){0}));
	attempt_one(w);
	assert_true(slice_equal(only_queued(w).address, FORWARD));
}

static void mail_whose_mx_is_this_server_stays_queued(void **state)
{
	struct world *w = *state;
	queue_for_outside(w, SLICE("sender@example.net"), ALICE);
	attempt_one(w);
	assert_true(slice_equal(only_queued(w).address, ALICE));
	assert_int_equal(only_queued(w).state, QUEUE_PENDING);
	then_a_later_attempt_forwards_it(w);
}

static void a_bounce_stays_pending(void **state)
{
	struct world *w = *state;
	queue_for_outside(w, ALICE, SLICE("bob@unknown.test"));
	attempt_one(w);
	then_a_later_attempt_forwards_it(w);
}

static void a_redirect_is_not_reported_as_queued(void **state)
{
	struct world *w = *state;
	const struct slice to = ALICE;
	const struct outgoing mail = {.recipients = &to, .recipient_count = 1, .content = CONTENT};
	struct outbox_entry entry;
	struct op *op = &w->mail.op;
	assert_null(outgoing_store(op, &w->service, &mail, &entry));
	const struct error *err = outgoing_queue(op, &w->service, w->mail.account, &entry, &mail);
	assert_non_null(err);
	assert_true(slice_starts_with(slice_from_cstr(err->message), SLICE("451 4.3.0")));

	sending_forward_factor = 0;
	assert_null(outgoing_queue(op, &w->service, w->mail.account, &entry, &mail));
	assert_true(slice_equal(only_queued(w).address, FORWARD));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(mail_whose_mx_is_this_server_stays_queued),
		TEST(a_bounce_stays_pending),
		TEST(a_redirect_is_not_reported_as_queued),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
