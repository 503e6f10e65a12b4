/* What the outbox takes as proof that the mail of an interrupted delivery has been queued. */

#include "testing/test.h"

#include <stdlib.h>

#include "base/clock.h"
#include "mail/store/transaction.h"
#include "mta/intake/outbox.h"
#include "mta/local/sieve_sending.h"
#include "mta/queue/internal.h"
#include "testing/engine_fault.h"
#include "testing/engine_memory.h"
#include "testing/mail_world.h"
#include "users/directory/accounts.h"
#include "users/scripts/filters.h"
#include "users/scripts/script_edits.h"
#include "users/scripts/settings.h"

static const struct slice addresses[] = {SLICE_INIT("a@one.example"), SLICE_INIT("b@two.example")};

struct world {
	struct mail_world mail;
	struct delivery_service service;
	struct outbox_entry entry;
	bool defers[ARRAY_SIZE(addresses)];
	unsigned arrivals[ARRAY_SIZE(addresses)];
};

static struct queue_route route(struct op *op, void *context, struct slice sender,
	struct slice recipient, struct slice name)
{
	return (struct queue_route){.destination = SLICE("relay")};
}

static void deliver(struct op *op, void *context, struct queue_attempt *attempt)
{
	struct world *w = context;
	size_t index = slice_equal(attempt->item->recipients->address, addresses[1]);
	if (w->defers[index])
		return;
	attempt->item->recipients->state = QUEUE_DELIVERED;
	w->arrivals[index]++;
}

static bool wants_report(const struct queue_item *item, const struct queue_recipient *recipient)
{
	return false;
}

/* The mail is in the queue, and its entry is still in the outbox. */
static int set_up(void **state)
{
	struct world *w = *state = HEAP_NEW(struct world);
	struct op *op = &w->mail.op;
	const struct queue_carrier carrier = {route, deliver, wants_report, NULL, w, false};
	const struct outgoing outgoing = {.recipients = addresses,
		.recipient_count = ARRAY_SIZE(addresses),
		.content = SLICE("Subject: x\r\n\r\n")};
	struct mail_step step = {.kind = MAIL_SEND};
	*w = (struct world){0};
	queue_config = (struct queue_config){.retry_min_ms = 600000,
		.retry_max_ms = 600000,
		.lifetime_ms = 86400000,
		.lease_ms = 10000,
		.concurrency = 4,
		.destination_concurrency = 4};
	mail_world_open(&w->mail, fault_engine_new(memory_engine_new(true), 1), NULL, 0);
	w->service = (struct delivery_service){.accounts = accounts_new(w->mail.store),
		.store = w->mail.store,
		.queue = queue_new(w->mail.store, "node", &carrier),
		.server_name = "node"};
	assert_null(domain_create(op, w->service.accounts, SLICE("example.org")));
	assert_null(user_create(op, w->service.accounts, SLICE("alice@example.org"),
		&(struct password_record){0}, &w->mail.account));
	struct mail_transaction transaction = {
		.account = w->mail.account, .steps = &step, .count = 1};
	assert_null(queue_keep_leases(op, w->service.queue));
	assert_null(outgoing_store(op, &w->service, &outgoing, &step.send));
	assert_null(mailbox_transact(op, w->mail.store, &transaction));
	w->entry = step.send;
	assert_null(outgoing_queue(op, &w->service, w->mail.account, &w->entry, &outgoing));
	return 0;
}

static int tear_down(void **state)
{
	struct world *w = *state;
	filters_close(w->service.filters);
	queue_free(w->service.queue);
	accounts_free(w->service.accounts);
	mail_world_close(&w->mail);
	free(w);
	return 0;
}

static void attempt_all(struct world *w)
{
	for (struct queue_job *job; (job = queue_take(w->service.queue, 0));)
		assert_null(queue_work(&w->mail.op, w->service.queue, job));
}

/* Returns whether the outbox is empty afterwards. */
static bool finish(struct world *w)
{
	bool is_empty;
	assert_null(outgoing_finish(&w->mail.op, &w->service, w->mail.account, &w->entry));
	assert_null(outbox_is_empty(&w->mail.op, w->mail.store, w->mail.account, &is_empty));
	return is_empty;
}

static void mail_that_everybody_got_is_not_queued_again(void **state)
{
	struct world *w = *state;
	attempt_all(w);
	assert_true(finish(w));
	attempt_all(w);
	assert_int_equal(w->arrivals[0], 1);
	assert_int_equal(w->arrivals[1], 1);
}

static void deferred_mail_is_queued_again_if_it_is_discarded(void **state)
{
	struct world *w = *state;
	w->defers[1] = true;
	attempt_all(w);
	assert_false(finish(w));
	struct mutations rows = {.arena = &w->mail.op.arena};
	mail_put_deletes(&rows, w->mail.engine, w->entry.queue_id, ARRAY_SIZE(addresses));
	assert_null(engine_write(w->mail.engine, &w->mail.op, rows.items, rows.count, DURABLE));
	w->defers[1] = false;
	assert_true(finish(w));
	attempt_all(w);
	assert_int_equal(w->arrivals[1], 1);
}

/* Another node may soon take the entry over, and would send the mail too. */
static void nothing_is_queued_in_the_second_half_of_a_claim(void **state)
{
	struct world *w = *state;
	struct op *op = &w->mail.op;
	const struct outgoing outgoing = {.recipients = addresses,
		.recipient_count = 1,
		.content = SLICE("Subject: y\r\n\r\n")};
	struct outbox_entry entry;
	assert_null(outgoing_store(op, &w->service, &outgoing, &entry));
	clock_set_skew_us(OUTBOX_CLAIM_US / 2 + US_PER_S);
	const struct error *err =
		outgoing_queue(op, &w->service, w->mail.account, &entry, &outgoing);
	clock_set_skew_us(0);

	assert_non_null(err);
	assert_string_equal(err->message, "the claim on the outbox entry is about to end");
	attempt_all(w);
	assert_int_equal(w->arrivals[0], 1);
}

static struct error *refuse_to_queue(struct op *op, const struct delivery_service *service,
	struct account_id account, const struct outbox_entry *entry,
	const struct outgoing *outgoing)
{
	return op_fail(op, ERR_UNAVAILABLE, "the queue is away");
}

static void a_redirect_that_cannot_be_queued_stays_in_the_outbox(void **state)
{
	struct world *w = *state;
	struct op *op = &w->mail.op;
	attempt_all(w);
	assert_true(finish(w));

	struct script_edit script = {.kind = SCRIPT_PUT,
		.name = SLICE("away"),
		.source = SLICE("redirect \"a@one.example\";"),
		.activates = true};
	sieve_config = (struct sieve_config){
		.max_scripts = 1, .max_script_bytes = 100, .quota_bytes = 100, .max_redirects = 1};
	assert_null(scripts_edit(op, w->mail.store, w->mail.account, &script));
	assert_null(filters_open(op, w->mail.store, &w->service.filters));
	w->service.send_outgoing = refuse_to_queue;

	struct delivery_target alice = {
		w->mail.account, SLICE("alice@example.org"), TARGET_ACCOUNT};
	const struct delivery_recipient recipient = {
		.address = alice.address, .targets = &alice, .target_count = 1};
	struct delivery_mail mail = {
		.sender = addresses[1], .content = SLICE("Subject: x\r\n\r\n")};
	struct delivery_result result;
	delivery_prepare(&mail, 1);
	assert_null(deliver_to_account(op, &w->service, &mail, &recipient, SLICE_NONE, &result));
	assert_int_equal(result.kind, DELIVERY_REDIRECTED);

	bool is_empty;
	assert_null(outbox_is_empty(op, w->mail.store, w->mail.account, &is_empty));
	assert_false(is_empty);

	/* With several data centres, the outbox is not enough for an acknowledgement. */
	mail.content = SLICE("Subject: y\r\n\r\n");
	w->mail.engine->has_remote_datacenters = true;
	const struct error *err =
		deliver_to_account(op, &w->service, &mail, &recipient, SLICE_NONE, &result);
	w->mail.engine->has_remote_datacenters = false;
	assert_non_null(err);
	assert_non_null(strstr(error_chain(&op->arena, err), "is not queued yet"));
}

/* ERR_INVALID would count as an error of the script, and the redirect would never be retried. */
static void a_redirect_whose_recipient_cannot_be_looked_up_is_deferred(void **state)
{
	struct world *w = *state;
	const struct delivery_target alice = {
		w->mail.account, SLICE("alice@example.org"), TARGET_ACCOUNT};
	const struct filing filing = {.service = &w->service, .target = &alice};
	struct sieve_action redirect = {.kind = SIEVE_REDIRECT,
		.recipients = &SLICE("c@three.example"),
		.recipient_count = 1};
	const struct sieve_result actions = {.actions = &redirect, .count = 1};
	struct buf mails = buf_in(&w->mail.op.arena);

	fault_set_down(w->mail.engine, true);
	const struct error *err = sieve_sending_plan(&w->mail.op, &filing, &actions, &mails);
	fault_set_down(w->mail.engine, false);

	assert_non_null(err);
	assert_int_equal(err->kind, ERR_UNAVAILABLE);
	assert_int_equal(mails.len, 0);
}

static void only_one_of_two_nodes_claims_an_entry(void **state)
{
	struct world *w = *state;
	struct mail_world *mail = &w->mail;
	struct outbox_entry first = w->entry, second = w->entry;
	assert_null(outbox_claim(&mail->op, mail->store, mail->account, &first));
	const struct error *err = outbox_claim(&mail->op, mail->store, mail->account, &second);
	assert_non_null(err);
	assert_int_equal(err->kind, ERR_NOT_FOUND);
	assert_null(outbox_claim(&mail->op, mail->store, mail->account, &first));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(mail_that_everybody_got_is_not_queued_again),
		TEST(deferred_mail_is_queued_again_if_it_is_discarded),
		TEST(nothing_is_queued_in_the_second_half_of_a_claim),
		TEST(a_redirect_that_cannot_be_queued_stays_in_the_outbox),
		TEST(a_redirect_whose_recipient_cannot_be_looked_up_is_deferred),
		TEST(only_one_of_two_nodes_claims_an_entry),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
