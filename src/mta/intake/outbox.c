/* Moves the mail that Sieve scripts send from an account's outbox into the queue. */

#include "mta/intake/outbox.h"

#include "base/clock.h"
#include "base/log.h"
#include "mail/store/documents/documents.h"
#include "mta/intake/admission.h"
#include "mta/intake/intake.h"
#include "mta/queue/manage.h"
#include "users/scripts/memory.h"
#include "mta/envelope/ownership.h"

#define QUEUE_WAIT_US (3600 * US_PER_S)

/* A redirect does not follow the forward of a user who blocks its sender. */
static struct error *resolve(struct op *op, const struct delivery_service *service,
	const struct outgoing *outgoing, struct delivery_recipient *recipient)
{
	if (outgoing->forwarder.len && outgoing->sender.len) {
		struct error *err =
			admission_resolve(op, service, outgoing->sender, true, recipient);
		if (!err || error_is_temporary(err))
			return err;
	}
	return intake_resolve_own(op, service, recipient);
}

static struct error *add_to_queue(struct op *op, const struct delivery_service *service,
	struct account_id account, const struct outbox_entry *entry,
	const struct outgoing *outgoing)
{
	struct delivery_recipient *recipients =
		ARENA_ARRAY(&op->arena, struct delivery_recipient, outgoing->recipient_count);
	struct delivery_mail mail = {.sender = outgoing->sender,
		.content = outgoing->content,
		.protocol = "sieve",
		.peer = "",
		.flags = outgoing->flags,
		.spam_level = outgoing->spam_level,
		.virus_level = outgoing->virus_level,
		.name = ID_SLICE(entry->content),
		.cause = outgoing->cause,
		.arrived_us = outgoing->arrived_us,
		.queue_id = entry->queue_id,
		.forwarder = outgoing->forwarder,
		.script_owner = account};
	TRY(ownership_decide(op, service->accounts, outgoing->sender_tenant,
		uuid_made_at_us(entry->queue_id), outgoing->sender, &mail.sender_owner));
	for (size_t i = 0; i < outgoing->recipient_count; i++) {
		recipients[i] = (struct delivery_recipient){.address = outgoing->recipients[i],
			.writer = {WRITER_USER, account},
			/* plan_redirect() sets `memory_key` only if the script also stores the
			   mail. */
			.forwarder_has_copy = outgoing->forwarder.len && outgoing->memory_key.len};
		TRY(resolve(op, service, outgoing, &recipients[i]));
	}
	/* The second half of the claim's time is reserved for the write and for clock skew. */
	if (clock_realtime_us() > uuid_made_at_us(entry->queue_id) + OUTBOX_CLAIM_US / 2)
		return op_fail(op, ERR_TIMEOUT, "the claim on the outbox entry is about to end");
	const struct intake_request request = {.mail = &mail,
		.recipients = recipients,
		.recipient_count = outgoing->recipient_count,
		.must_report = true};
	return intake_own(op, service, &request);
}

static struct error *remember(struct op *op, const struct delivery_service *service,
	struct account_id account, const struct outgoing *outgoing)
{
	return outgoing->memory_key.len ? sieve_memory_add(op, service->store, account,
						  outgoing->memory_key, outgoing->memory_seconds)
					: NULL;
}

struct error *outgoing_queue(struct op *op, const struct delivery_service *service,
	struct account_id account, const struct outbox_entry *entry,
	const struct outgoing *outgoing)
{
	bool was_sent = false;
	if (outgoing->memory_key.len)
		TRY(sieve_memory_has(op, service->store, account, outgoing->memory_key, &was_sent));
	if (was_sent)
		return NULL;
	struct arena_mark mark = arena_mark(&op->arena);
	TRY(op_release(op, mark, add_to_queue(op, service, account, entry, outgoing)));
	return remember(op, service, account, outgoing);
}

/* What became of an entry's latest claim. */
struct earlier_claim {
	struct queue_history history;
	bool is_in_queue;
};

/* The queue writes a mail's history before it deletes the rows, so the history is read again after
 * the rows. */
static struct error *find_earlier(struct op *op, struct queue *queue,
	const struct outbox_entry *entry, struct earlier_claim *ret)
{
	*ret = (struct earlier_claim){0};
	TRY(queue_history(op, queue, entry->queue_id, &ret->history));
	for (size_t i = 0; i < ret->history.mail_count && !ret->is_in_queue; i++) {
		struct queue_item *items;
		size_t count;
		struct error *err = queue_show(op, queue, ret->history.mails[i], &items, &count);
		if (err && err->kind != ERR_NOT_FOUND)
			return err;
		ret->is_in_queue = !err;
	}
	return queue_history(op, queue, entry->queue_id, &ret->history);
}

/* An empty address stands for any recipient. */
static bool has_final_result(const struct queue_history *history, struct slice address)
{
	for (size_t at = 0; at < history->step_count; at++) {
		const struct queue_step *step = &history->steps[at];
		for (size_t i = 0; i < step->recipient_count; i++)
			if (step->recipients[i].state != QUEUE_PENDING &&
				(!address.len || slice_equal(step->recipients[i].address, address)))
				return true;
	}
	return false;
}

/* Rows in the queue and deferred attempts prove nothing: the node whose addition failed may still
 * discard the mail, and may have added only a part of it. The mail is finished only if every
 * recipient has a final result. */
static struct error *check_finished(struct op *op, const struct delivery_service *service,
	struct account_id account, const struct outgoing *outgoing,
	const struct queue_history *history, bool *ret_is_finished)
{
	*ret_is_finished = history->step_count > 0;
	for (size_t i = 0; i < outgoing->recipient_count && *ret_is_finished; i++) {
		struct delivery_recipient recipient = {
			.address = outgoing->recipients[i], .writer = {WRITER_USER, account}};
		TRY(resolve(op, service, outgoing, &recipient));
		for (size_t k = 0; k < recipient.target_count; k++)
			*ret_is_finished &= has_final_result(history, recipient.targets[k].address);
	}
	return NULL;
}

struct error *outgoing_finish(
	struct op *op, void *context, struct account_id account, const struct outbox_entry *entry)
{
	const struct delivery_service *service = context;
	struct outbox_entry claimed = *entry;
	struct earlier_claim earlier;
	struct outgoing outgoing;
	struct slice stored;
	bool is_finished;
	TRY(find_earlier(op, service->queue, entry, &earlier));
	if (earlier.is_in_queue &&
		clock_realtime_us() < uuid_made_at_us(entry->queue_id) + QUEUE_WAIT_US)
		return NULL;
	struct error *err = document_read(op, service->store, entry->content, &stored);
	if (!err)
		err = outgoing_decode(op, stored, &outgoing);
	/* If the entry was being removed, garbage collection may have deleted its content. */
	if (err && err->kind == ERR_CORRUPT && has_final_result(&earlier.history, SLICE_NONE))
		return outbox_remove(op, service->store, account, entry, 1);
	TRY(err);
	TRY(check_finished(op, service, account, &outgoing, &earlier.history, &is_finished));
	if (is_finished) {
		TRY(remember(op, service, account, &outgoing));
	} else {
		TRY(outbox_claim(op, service->store, account, &claimed));
		TRY(outgoing_queue(op, service, account, &claimed, &outgoing));
		log_info(op, "outbox-resumed", FIELD_ID("account", op, account.uuid),
			FIELD_ID("mail", op, claimed.queue_id));
	}
	return outbox_remove(op, service->store, account, &claimed, 1);
}
