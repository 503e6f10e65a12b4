#include "mta/local/deliver.h"

#include "base/clock.h"
#include "base/digest.h"
#include "base/log.h"
#include "base/metric.h"
#include "base/steps.h"
#include "mta/local/filing.h"
#include "mta/local/same_delivery.h"
#include "mta/envelope/smtp_envelope.h"
#include "mail/maildrop/maildrop.h"
#include "mail/store/store.h"

METRIC_COUNTER(delivered, "deliveries_total", "Messages delivered to a mailbox");
METRIC_COUNTER(delivered_before, "deliveries_repeated_total", "Duplicate deliveries suppressed");
METRIC_COUNTER(failed, "deliveries_failed_total", "Deliveries that failed or stayed uncertain");

void delivery_prepare(struct delivery_mail *mail, size_t copies)
{
	uint64_t share_min = mail_settings.share_min_bytes;
	mail->has_received_id = content_has_received_id(mail->content);
	if (mail->has_received_id)
		sha256_of(mail->content, mail->digest);
	mail->is_shared = copies > 1 && share_min && mail->content.len >= share_min;
}

struct error *delivery_resolve(struct op *op, const struct delivery_service *service,
	struct slice address, struct delivery_target **ret_targets, size_t *ret_count)
{
	return account_resolve(op, service->accounts, address, ret_targets, ret_count);
}

/* The bytes below our trace fields are the bytes received, to the last bit. */
static struct slice with_trace(
	struct op *op, const struct delivery_mail *mail, const struct delivery_target *target)
{
	struct buf content = buf_in(&op->arena);
	buf_reserve(&content, mail->content.len + mail->received_by_us.len + mail->sender.len +
				      target->address.len + 64);
	buf_printf(&content, "Return-Path: <" SLICE_FMT ">\r\n", SLICE_ARG(mail->sender));
	buf_printf(&content, "Delivered-To: " SLICE_FMT "\r\n", SLICE_ARG(target->address));
	buf_append(&content, mail->received_by_us);
	buf_append(&content, mail->content);
	return buf_as_slice(&content);
}

/* The op's id, which the answer gives, is in every line of the log. */
static void log_delivered(struct op *op, const struct delivery_mail *mail,
	const struct delivery_recipient *recipient, struct account_id account,
	const struct append_result *result)
{
	log_info(op, "mail-delivered", FIELD_TEXT("protocol", mail->protocol),
		FIELD_TEXT("peer", mail->peer), FIELD_SLICE("recipient", recipient->address),
		FIELD_ID("account", op, account.uuid), FIELD_U64("uid", result->uid),
		FIELD_U64("size", mail->content.len),
		FIELD_U64("repeated", result->was_done_before));
}

static struct error *put_into_mailbox(struct op *op, const struct delivery_service *service,
	struct delivery_mail *mail, const struct delivery_recipient *recipient, size_t index,
	struct slice once_key, bool *ret_is_retry)
{
	const struct delivery_target *target = &recipient->targets[index];
	const struct smtp_envelope envelope = {.sender = mail->sender,
		.sender_parameters = mail->sender_parameters,
		.recipient = recipient->address,
		.recipient_parameters = recipient->parameters};
	struct slice content = with_trace(op, mail, target);
	if (mail->is_shared)
		shared_content_renew(&mail->shared);
	struct append_request request = {.account = target->account,
		.content = content,
		.shared = mail->is_shared ? &mail->shared : NULL,
		.own_length = content.len - mail->content.len,
		.smtp_envelope = smtp_envelope_encode(&op->arena, &envelope),
		.once_key = once_key};
	struct append_result result;
	steps_note(&(struct step_note){.op = op->id,
		.account = target->account.uuid,
		.step = "accepted",
		.outcome = "to be delivered"});
	struct maildrops *drops = mail_store_maildrops(service->store);
	const struct filing filing = {service, mail, recipient, target, request};
	struct error *err = drops ? maildrop_deliver(op, drops, &request, &result)
				  : filing_run(op, &filing, &result);
	/* The sender is to read the script's own words. */
	if (err && err->kind == ERR_DENIED)
		return err;
	if (err) {
		metric_add(&failed, 1);
		/* The user has been removed since it was looked up whose the address is. Whose it
		 * is by now the next try is told. */
		if (err->kind == ERR_NOT_FOUND)
			err->kind = ERR_UNAVAILABLE;
		return op_wrap(op, err, "deliver to " SLICE_FMT, SLICE_ARG(target->address));
	}
	metric_add(result.was_done_before ? &delivered_before : &delivered, 1);
	log_delivered(op, mail, recipient, target->account, &result);
	*ret_is_retry = result.was_done_before;
	return NULL;
}

/* However many there are, and whatever becomes of them: the content is copied for one at a time. */
struct error *deliver_to_target(struct op *op, const struct delivery_service *service,
	struct delivery_mail *mail, const struct delivery_recipient *recipient, size_t index,
	struct slice once_key, bool *ret_is_retry)
{
	struct arena_mark mark = arena_mark(&op->arena);
	uint64_t began_ns = clock_monotonic_ns();
	struct error *err = op_release(op, mark,
		put_into_mailbox(op, service, mail, recipient, index, once_key, ret_is_retry));
	/* The deadline is for who does not answer. Many who do may take longer: tried again
	 * from the first on, the mail would never come to the last. */
	if (!err && op->deadline_ns)
		op->deadline_ns += clock_monotonic_ns() - began_ns;
	return err;
}

/* Uncertain beats temporary beats permanent: the sender must try again if that can help. */
int delivery_retry_rank(const struct error *err)
{
	if (!err)
		return 0;
	switch (err->kind) {
	case ERR_UNCERTAIN:
		return 3;
	case ERR_INVALID:
	case ERR_DENIED:
	case ERR_NOT_FOUND:
	case ERR_EXISTS:
	case ERR_LIMIT:
		return 1;
	case ERR_CONFLICT:
	case ERR_UNAVAILABLE:
	case ERR_TIMEOUT:
	case ERR_CORRUPT:
	case ERR_CANCELLED:
	case ERR_INTERNAL:
	case ERR_KIND_COUNT:
		break;
	}
	return 2;
}

/* The sender reads this: who is behind the address, and how much they have, is not for him. A full
 * mailbox ends as it does for one recipient alone, for good: his server or mail program tells him
 * at once, and not after days of trying. */
static struct error *in_words_for_sender(struct op *op, struct error *err, size_t done)
{
	if (err->kind != ERR_LIMIT)
		return err;
	return op_wrap(op, err,
		done ? "Delivered to some recipients; another recipient's mailbox is full"
		     : "Mailbox full");
}

struct error *deliver_message(struct op *op, const struct delivery_service *service,
	struct delivery_mail *mail, const struct delivery_recipient *recipient, bool *ret_is_retry)
{
	uint8_t key[ONCE_KEY_SIZE];
	struct slice once_key = SLICE_NONE;
	if (mail->has_received_id) {
		delivery_once_key(mail, recipient, key);
		once_key = slice_of(key, sizeof(key));
	}
	*ret_is_retry = true;
	struct error *worst = NULL;
	size_t done = 0;
	for (size_t i = 0; i < recipient->target_count; i++) {
		bool is_retry = false;
		const struct delivery_target *target = &recipient->targets[i];
		struct error *err =
			target->kind == TARGET_ACCOUNT
				? deliver_to_target(
					  op, service, mail, recipient, i, once_key, &is_retry)
				: op_fail(op, ERR_NOT_FOUND,
					  "A member of this group does not accept mail");
		*ret_is_retry &= is_retry;
		if (delivery_retry_rank(err) > delivery_retry_rank(worst))
			worst = err;
		done += !err;
	}
	return worst ? in_words_for_sender(op, worst, done) : NULL;
}
