/* Puts a mail into a repository, and takes one from there through the rules again. */

#include "mta/intake/store.h"

#include "base/digest.h"
#include "mta/intake/process.h"
#include "mta/rules/rule.h"

struct error *rules_store(struct op *op, struct rules *rules, struct slice repository,
	struct slice reason, const struct rule_client *client, const struct delivery_mail *mail,
	const struct delivery_recipient *recipients, size_t count)
{
	struct repository_recipient *kept =
		ARENA_ARRAY(&op->arena, struct repository_recipient, count);
	for (size_t i = 0; i < count; i++)
		kept[i] = (struct repository_recipient){.address = recipients[i].address,
			.parameters = recipients[i].parameters,
			.is_relayed = recipients[i].is_relayed,
			.route = recipients[i].route};
	const struct repository_mail stored = {.envelope = {.sender = mail->sender,
						       .parameters = mail->sender_parameters,
						       .flags = mail->flags,
						       .spam_level = mail->spam_level,
						       .virus_level = mail->virus_level,
						       .protocol = slice_from_cstr(mail->protocol),
						       .client_address = client->address,
						       .helo = client->helo,
						       .login = client->login,
						       .reason = reason},
		.recipients = kept,
		.recipient_count = count,
		.received_by_us = mail->received_by_us,
		.content = mail->content};
	return repository_store(op, rules->options.store, repository, &stored, NULL);
}

static struct error *resolve(struct op *op, const struct delivery_service *delivery,
	const struct repository_recipient *kept, struct delivery_recipient *ret_recipient)
{
	*ret_recipient = (struct delivery_recipient){
		.address = kept->address, .parameters = kept->parameters, .route = kept->route};
	struct error *err =
		kept->is_relayed && delivery->queue
			? delivery_resolve_any(op, delivery, ret_recipient)
			: delivery_resolve(op, delivery, kept->address, &ret_recipient->targets,
				  &ret_recipient->target_count);
	return err ? op_wrap(op, err, "resolve " SLICE_FMT, SLICE_ARG(kept->address)) : NULL;
}

struct error *rules_reprocess(struct op *op, struct rules *rules,
	const struct delivery_service *delivery, const struct repository_mail *stored)
{
	const struct repository_envelope *envelope = &stored->envelope;
	size_t count = stored->recipient_count, copies = 0;
	struct delivery_recipient *recipients =
		ARENA_ARRAY(&op->arena, struct delivery_recipient, count);
	struct delivery_mail mail = {.sender = envelope->sender,
		.sender_parameters = envelope->parameters,
		.received_by_us = stored->received_by_us,
		.content = stored->content,
		.protocol = arena_cstr(&op->arena, envelope->protocol),
		.peer = arena_cstr(&op->arena, envelope->client_address),
		.flags = envelope->flags & ~QUEUE_IS_RELEASED,
		.spam_level = envelope->spam_level,
		.virus_level = envelope->virus_level,
		/* The operation may reprocess many mails, so its id cannot name this one. */
		.cause = stored->id};
	if (!count)
		return op_fail(op, ERR_INVALID, "the mail has no recipients");
	for (size_t i = 0; i < count; i++) {
		TRY(resolve(op, delivery, &stored->recipients[i], &recipients[i]));
		copies += recipients[i].target_count;
	}
	delivery_prepare(&mail, copies);
	/* Repeating an interrupted call gives each mailbox one copy. */
	mail.has_received_id = true;
	sha256_of(uuid_as_slice(&stored->id), mail.digest);
	const struct processed_mail request = {
		.client = {.listener = envelope->protocol,
			.address = envelope->client_address,
			.helo = envelope->helo,
			.login = envelope->login,
			.is_trusted = envelope->login.len || envelope->flags & QUEUE_MAY_SIGN},
		.mail = &mail,
		.recipients = recipients,
		.recipient_count = count};
	struct delivery_result result;
	/* What the send stage has stored is already past the data stage. */
	if (slice_equal(envelope->protocol, SLICE("queue")))
		result = delivery_hand_over(op, delivery, &mail, recipients, count);
	else
		rules_process(op, rules, delivery, &request, &result);
	struct slice refusal = result.outcome.refusal;
	if (result.err || !refusal.len)
		return result.err;
	return op_fail(op, refusal.ptr[0] == '4' ? ERR_UNAVAILABLE : ERR_DENIED,
		"the mail is refused: " SLICE_FMT, SLICE_ARG(refusal));
}
