/* Delivers a mail from a repository to its original recipients, without rules or filters. */

#include "base/digest.h"
#include "mta/intake/accept.h"
#include "front/admin/mail/admin_repositories.h"

/* The idempotency key comes from the mail's id, so a repeated release gives a mailbox no second
 * copy. The administrator has overruled the spam filter, so its result is dropped. */
static struct delivery_mail delivery_of(const struct repository_mail *mail)
{
	struct delivery_mail delivery = {.sender = mail->envelope.sender,
		.sender_parameters = mail->envelope.parameters,
		.received_by_us = mail->received_by_us,
		.content = mail->content,
		.protocol = "release",
		.peer = "administrator",
		.flags = (uint8_t)((mail->envelope.flags & ~QUEUE_IS_JUNK) | QUEUE_IS_RELEASED),
		.virus_level = mail->envelope.virus_level,
		.cause = mail->id,
		.cannot_be_refused = true,
		.has_received_id = true};
	sha256_of(uuid_as_slice(&mail->id), delivery.digest);
	return delivery;
}

static struct error *deliver_to(struct op *op, const struct delivery_service *service,
	const struct repository_mail *mail, const struct repository_recipient *to)
{
	struct delivery_mail delivery = delivery_of(mail);
	struct delivery_recipient recipient = {
		.address = to->address, .parameters = to->parameters, .route = to->route};
	struct delivery_outcome outcome;
	bool is_retry;
	/* An address that was local stays so, even if its domain has been removed since. */
	TRY(to->is_relayed && service->queue
			? delivery_resolve_any(op, service, &recipient)
			: delivery_resolve(op, service, to->address, &recipient.targets,
				  &recipient.target_count));
	if (!service->queue && !service->local_queue)
		return deliver_message(op, service, &delivery, &recipient, &is_retry);
	TRY(delivery_accept(op, service, &delivery, &recipient, 1, &outcome));
	if (outcome.refusal.len)
		return op_fail(op, ERR_DENIED, SLICE_FMT, SLICE_ARG(outcome.refusal));
	return NULL;
}

struct error *admin_release_mail(
	struct op *op, const struct delivery_service *service, const struct repository_mail *mail)
{
	struct repository_recipient *pending =
		ARENA_ARRAY(&op->arena, struct repository_recipient, mail->recipient_count);
	struct repository_mail rest = *mail;
	struct error *first = NULL;
	rest.recipients = pending;
	rest.recipient_count = 0;
	for (size_t i = 0; i < mail->recipient_count; i++) {
		struct arena_mark mark = arena_mark(&op->arena);
		struct error *err =
			op_release(op, mark, deliver_to(op, service, mail, &mail->recipients[i]));
		if (err)
			pending[rest.recipient_count++] = mail->recipients[i];
		first = first ? first : err;
	}
	if (!first)
		return repository_delete(op, service->store, mail, 1);
	if (rest.recipient_count < mail->recipient_count)
		TRY(repository_save_recipients(op, service->store, &rest));
	return op_fail(op, ERR_EXISTS,
		"the mail stays in the repository for %zu of %zu recipients; " SLICE_FMT ": %s",
		rest.recipient_count, mail->recipient_count, SLICE_ARG(pending[0].address),
		error_chain(&op->arena, first));
}
