#include "mta/intake/accept.h"

#include "base/clock.h"
#include "base/digest.h"
#include "mta/intake/dsn_request.h"
#include "mta/local/same_delivery.h"
#include "mta/intake/sent_notice.h"
#include "directory/srs.h"
#include "format/header.h"
#include "mail/store/follow.h"

#define LOOP_REPLY "554 5.4.6 Mail forwarding loop"
#define ENQUEUE_MIN_NS (10 * NS_PER_S)

struct acceptance {
	struct op *op;
	const struct delivery_service *service;
	struct delivery_mail *mail;
	struct queue_target *queued;
	size_t count;
};

struct error *delivery_resolve_any(
	struct op *op, const struct delivery_service *service, struct delivery_recipient *recipient)
{
	struct error *err = delivery_resolve(
		op, service, recipient->address, &recipient->targets, &recipient->target_count);
	if (!err || err->kind != ERR_DENIED)
		return err;
	recipient->targets = ARENA_NEW(&op->arena, struct delivery_target);
	*recipient->targets =
		(struct delivery_target){.address = recipient->address, .kind = TARGET_OUTSIDE};
	recipient->target_count = 1;
	recipient->is_relayed = true;
	return NULL;
}

/* A sender's retry has the same key if the mail has a Received id. Otherwise the key only joins our
 * own attempts. */
static struct slice once_key_of(
	const struct acceptance *a, const struct delivery_recipient *recipient)
{
	uint8_t *key = arena_alloc(&a->op->arena, ONCE_KEY_SIZE);
	struct delivery_mail named = *a->mail;
	if (!named.has_received_id)
		sha256_of(named.name.len ? named.name : uuid_as_slice(&a->op->id), named.digest);
	delivery_once_key(&named, recipient, key);
	return slice_of(key, ONCE_KEY_SIZE);
}

/* `reply` is an SMTP reply; one with a temporary code cannot be retried either. */
static void fail(struct queue_target *target, struct slice reply)
{
	struct slice rest = slice_from(reply, 4), status;
	bool has_status =
		slice_split(&rest, ' ', &status) && slice_starts_with(status, SLICE("5."));
	target->recipient.state = QUEUE_FAILED;
	target->recipient.status = has_status ? status : SLICE("5.0.0");
	target->recipient.reply = reply;
}

static bool has_passed(struct slice content, struct slice address)
{
	struct header_field field;
	struct slice header = slice_range(content, 0, header_length(content));
	while (header_next(&header, &field))
		if (slice_equal_nocase(field.name, SLICE("Delivered-To")) &&
			slice_equal_nocase(slice_trim(field.value), address))
			return true;
	return false;
}

/* The next server checks SPF against us, so the sender must be in one of our domains. */
static struct error *rewrite_sender(
	struct acceptance *a, struct slice address, struct queue_target *target)
{
	struct address forwarder;
	struct accounts *accounts = a->service->accounts;
	if (!a->mail->sender.len || slice_equal_nocase(address, SLICE("postmaster")))
		return NULL;
	TRY(address_normalise(a->op, accounts, address, &forwarder));
	struct error *err =
		srs_forward(a->op, accounts, a->mail->sender, forwarder.domain, &target->sender);
	/* A sender that is no address, such as <root>, stays as it is. */
	if (err && err->kind == ERR_INVALID)
		target->sender = a->mail->sender;
	return err && err->kind != ERR_INVALID ? err : NULL;
}

/* A forwarded mail names the address that it has passed, which shows a loop when it comes back. */
static struct error *prepare_forward(struct acceptance *a,
	const struct delivery_recipient *recipient, struct queue_target *target)
{
	if (has_passed(a->mail->content, recipient->address)) {
		fail(target, SLICE(LOOP_REPLY));
		return NULL;
	}
	target->header = slice_from_cstr(arena_printf(
		&a->op->arena, "Delivered-To: " SLICE_FMT "\r\n", SLICE_ARG(recipient->address)));
	return rewrite_sender(a, recipient->address, target);
}

static struct error *add_target(struct acceptance *a, const struct delivery_recipient *recipient,
	const struct delivery_target *from, struct slice once_key)
{
	struct queue_target *target = &a->queued[a->count++];
	*target = (struct queue_target){.sender = a->mail->sender,
		.route = recipient->route,
		.recipient = {.address = from->address,
			.original = recipient->address,
			.parameters = recipient->parameters}};
	switch (from->kind) {
	case TARGET_ACCOUNT:
		target->recipient.account = from->account.uuid;
		target->recipient.once_key = once_key;
		target->recipient.folder = recipient->folder;
		break;
	case TARGET_OUTSIDE:
		if (!recipient->is_relayed)
			TRY(prepare_forward(a, recipient, target));
		else if (a->mail->forwarder.len)
			TRY(rewrite_sender(a, a->mail->forwarder, target));
		break;
	case TARGET_ERROR:
		fail(target, from->reply);
		break;
	}
	target->recipient.owes_report = target->recipient.state == QUEUE_FAILED &&
					dsn_is_wanted(a->mail->sender, &target->recipient);
	return NULL;
}

static struct error *enqueue(struct acceptance *a, struct delivery_outcome *outcome)
{
	struct delivery_mail *mail = a->mail;
	struct buf content = buf_in(&a->op->arena);
	buf_reserve(&content, mail->received_by_us.len + mail->content.len);
	buf_append(&content, mail->received_by_us);
	buf_append(&content, mail->content);
	/* The id in the Received field names the first queued mail, and leads to any other. */
	bool is_first = uuid_is_nil(mail->cause);
	struct queue_request request = {.id = is_first ? a->op->id : uuid_v7(),
		.cause = mail->cause,
		.envelope = {.sender = mail->sender,
			.parameters = mail->sender_parameters,
			.flags = mail->flags,
			.spam_level = mail->spam_level,
			.virus_level = mail->virus_level,
			.priority = (uint8_t)(mail->priority + QUEUE_PRIORITY_NORMAL),
			.release_us = mail->release_us},
		.content = buf_as_slice(&content),
		.targets = a->queued,
		.target_count = a->count};
	if (!uuid_is_nil(mail->queue_id))
		request.id = mail->queue_id;
	if (mail->tracker) {
		request.envelope.submission = mail->tracker->submission;
		request.envelope.submitter = mail->submitter.uuid;
	}
	if (is_first)
		mail->cause = a->op->id;
	struct queue *local_queue = a->service->local_queue;
	/* A home that does not answer may have used up the operation's time. */
	if (local_queue && op_time_left_ns(a->op) < ENQUEUE_MIN_NS)
		a->op->deadline_ns = clock_monotonic_ns() + ENQUEUE_MIN_NS;
	TRY(queue_add(a->op, local_queue ? local_queue : a->service->queue, &request));
	outcome->queue_id = request.id;
	if (mail->tracker)
		mail->tracker->queued(mail->tracker, &request);
	return NULL;
}

/* One write then covers every target, so a failure delivers to none of them. */
static struct error *queue_all(struct acceptance *a, const struct delivery_recipient *recipients,
	size_t count, struct delivery_outcome *outcome)
{
	bool has_pending = !uuid_is_nil(a->mail->queue_id);
	for (const struct delivery_recipient *one = recipients; one < recipients + count; one++) {
		struct slice once_key = once_key_of(a, one);
		for (size_t i = 0; i < one->target_count; i++)
			TRY(add_target(a, one, &one->targets[i], once_key));
	}
	for (size_t i = 0; i < a->count; i++)
		has_pending |= a->queued[i].recipient.state == QUEUE_PENDING;
	if (has_pending || a->mail->must_report)
		return enqueue(a, outcome);
	outcome->refusal = a->queued[0].recipient.reply;
	return NULL;
}

static bool may_wait(const struct delivery_service *service, const struct error *err)
{
	return service->local_queue && delivery_retry_rank(err) > 1;
}

/* The client does not wait for a takeover: the queue's attempt does that. */
static struct error *deliver_directly(struct acceptance *a,
	const struct delivery_recipient *recipient, size_t index, struct slice once_key,
	bool *ret_is_retry)
{
	bool defers_takeover = a->op->defers_takeover;
	a->op->defers_takeover |= a->service->local_queue != NULL;
	struct error *err = deliver_to_target(
		a->op, a->service, a->mail, recipient, index, once_key, ret_is_retry);
	a->op->defers_takeover = defers_takeover;
	return err;
}

/* Without sending there are no bounces, so the client is told of every permanent failure. */
static struct error *deliver_or_keep(struct acceptance *a,
	const struct delivery_recipient *recipients, size_t count, struct delivery_outcome *outcome)
{
	struct error *refusal = NULL;
	for (const struct delivery_recipient *one = recipients; one < recipients + count; one++) {
		struct slice once_key = once_key_of(a, one);
		bool are_all_retries = true;
		for (size_t i = 0; i < one->target_count; i++) {
			bool is_retry = false;
			struct error *err =
				one->targets[i].kind == TARGET_ACCOUNT
					? deliver_directly(a, one, i, once_key, &is_retry)
					: op_fail(a->op, ERR_NOT_FOUND,
						  "A member of this group does not accept mail");
			are_all_retries &= is_retry;
			outcome->has_direct |= !err;
			if (may_wait(a->service, err)) {
				TRY(add_target(a, one, &one->targets[i], once_key));
			} else if (err && !refusal) {
				refusal = err;
				outcome->about = one->address;
			}
		}
		outcome->retries += are_all_retries;
	}
	if (a->count)
		TRY(enqueue(a, outcome));
	if (!refusal || refusal->kind != ERR_LIMIT)
		return refusal;
	return op_wrap(a->op, refusal,
		outcome->has_direct || a->count
			? "Delivered to some recipients; another recipient's mailbox is full"
			: "Mailbox full");
}

/* If no mailbox takes the mail the client is told, which spares a bounce to a forged sender. */
static struct error *deliver_then_queue(struct acceptance *a,
	const struct delivery_recipient *recipients, size_t count, struct delivery_outcome *outcome)
{
	struct error *worst = NULL;
	for (const struct delivery_recipient *one = recipients; one < recipients + count; one++) {
		struct slice once_key = once_key_of(a, one);
		bool are_all_retries = true;
		for (size_t i = 0; i < one->target_count; i++) {
			bool is_retry = false;
			struct error *err = deliver_directly(a, one, i, once_key, &is_retry);
			are_all_retries &= is_retry;
			outcome->has_direct |= !err;
			if (err)
				TRY(add_target(a, one, &one->targets[i], once_key));
			if (delivery_retry_rank(err) > delivery_retry_rank(worst)) {
				worst = err;
				outcome->about = one->address;
			}
		}
		outcome->retries += are_all_retries;
	}
	if (worst && !outcome->has_direct && !may_wait(a->service, worst) && !a->mail->must_report)
		return worst->kind == ERR_LIMIT ? op_wrap(a->op, worst, "Mailbox full") : worst;
	outcome->about = SLICE_NONE;
	return worst ? enqueue(a, outcome) : NULL;
}

static struct error *accept_mail(struct op *op, const struct delivery_service *service,
	struct delivery_mail *mail, const struct delivery_recipient *recipients, size_t count,
	struct delivery_outcome *ret_outcome)
{
	size_t targets = 0;
	bool needs_queue = mail->release_us || mail->name.len || (mail->tracker && service->queue);
	*ret_outcome = (struct delivery_outcome){0};
	for (const struct delivery_recipient *one = recipients; one < recipients + count; one++) {
		targets += one->target_count;
		needs_queue |= mail->sender.len && dsn_asks_for(one->parameters, SLICE("SUCCESS"));
		for (size_t i = 0; i < one->target_count; i++)
			needs_queue |= one->targets[i].kind != TARGET_ACCOUNT;
	}
	if (!needs_queue && targets == 1 && !service->local_queue && !mail->must_report) {
		bool is_retry;
		ret_outcome->about = recipients->address;
		TRY(deliver_message(op, service, mail, recipients, &is_retry));
		ret_outcome->has_direct = true;
		ret_outcome->retries = is_retry;
		return NULL;
	}
	struct acceptance a = {.op = op,
		.service = service,
		.mail = mail,
		.queued = ARENA_ARRAY(&op->arena, struct queue_target, targets)};
	if (!service->queue)
		return deliver_or_keep(&a, recipients, count, ret_outcome);
	return needs_queue ? queue_all(&a, recipients, count, ret_outcome)
			   : deliver_then_queue(&a, recipients, count, ret_outcome);
}

struct error *delivery_accept(struct op *op, const struct delivery_service *service,
	struct delivery_mail *mail, const struct delivery_recipient *recipients, size_t count,
	struct delivery_outcome *ret_outcome)
{
	TRY(accept_mail(op, service, mail, recipients, count, ret_outcome));
	if (!ret_outcome->refusal.len)
		sent_notice_record(op, service, mail, recipients, count);
	return NULL;
}

struct error *delivery_has_room(struct op *op, const struct delivery_service *service,
	struct account_id account, uint64_t size, bool *ret_has_room)
{
	if (!service->local_queue)
		return mailbox_has_room(op, service->store, account, size, ret_has_room);
	struct account_facts facts = {0};
	bool defers_takeover = op->defers_takeover;
	op->defers_takeover = true;
	struct error *err = mailbox_has_room(op, service->store, account, size, ret_has_room);
	if (!err && !*ret_has_room)
		err = account_facts_get(op, service->store, account, &facts);
	op->defers_takeover = defers_takeover;
	if (err && (op->has_to_wait || !error_is_passing(err)))
		return err;
	/* A copy may be out of date, and a refusal is final. */
	if (err || facts.is_read_only)
		*ret_has_room = true;
	return NULL;
}
