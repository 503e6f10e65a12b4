/* Chooses between direct delivery and the queue, so that one reply is right for every recipient. */

#include "mta/intake/dsn_request.h"
#include "mta/intake/enqueue.h"

/* Limits the group members that are delivered to directly. With more, the client would wait too
 * long, give up, and send the mail again. */
#define DIRECT_MEMBERS_MAX 100

static bool needs_queue(
	const struct delivery_mail *mail, struct addressee *const *group, size_t count)
{
	if (mail->release_us || mail->name.len || mail->tracker)
		return true;
	size_t members = 0;
	for (size_t i = 0; i < count; i++) {
		const struct delivery_recipient *recipient = &group[i]->recipient;
		members += recipient->is_partial;
		if (recipient->targets->kind != TARGET_ACCOUNT || recipient->targets->is_away ||
			recipient->targets->via.len ||
			(mail->sender.len && dsn_asks_for(recipient->parameters, SLICE("SUCCESS"))))
			return true;
	}
	return members > DIRECT_MEMBERS_MAX;
}

/* If there is a local queue, a direct delivery does not wait while another home takes the account
 * over. The queue's attempt waits instead, so that the client does not have to. */
static void deliver_directly(struct op *op, const struct delivery_service *service,
	struct delivery_mail *mail, struct addressee *addressee, bool needs_key)
{
	static const enum outcome_kind kinds[] = {[DELIVERY_STORED] = OUTCOME_STORED,
		[DELIVERY_REDIRECTED] = OUTCOME_QUEUED,
		[DELIVERY_DISCARDED] = OUTCOME_DISCARDED};
	const struct delivery_recipient *recipient = &addressee->recipient;
	struct intake_outcome *outcome = &addressee->outcome;
	struct slice once_key = needs_key ? idempotency_key_of(op, mail, recipient) : SLICE_NONE;
	struct delivery_result result = {0};
	OP_MODE(op, defers_takeover, op->defers_takeover || service->local_queue);
	outcome->err =
		recipient->targets->kind == TARGET_ACCOUNT
			? deliver_to_account(op, service, mail, recipient, once_key, &result)
			: op_fail(op, ERR_NOT_FOUND, "A member of this group does not accept mail");
	outcome->kind = outcome->err ? OUTCOME_REFUSED : kinds[result.kind];
	outcome->is_direct = true;
	outcome->is_retry = result.is_retry;
	outcome->name = arena_dup(&op->arena,
		slice_from_cstr(
			outcome->kind == OUTCOME_DISCARDED ? result.script : result.folders));
	addressee->message = result.message;
	addressee->is_over_limit |= result.is_over_limit;
}

void hand_over(struct op *op, const struct delivery_service *service, struct delivery_mail *mail,
	struct addressee *const *group, size_t count, bool must_report)
{
	if (service->queue && needs_queue(mail, group, count)) {
		enqueue(op, service, mail, group, count, must_report);
		return;
	}
	/* A delivery that the queue may repeat needs an idempotency key, because a failed delivery
	 * may have taken effect. */
	bool may_queue = service->local_queue || (service->queue && (count > 1 || must_report));
	struct addressee **failed = ARENA_ARRAY(&op->arena, struct addressee *, count);
	size_t failed_count = 0;
	/* If no recipient gets the mail, the reply refuses it, which avoids a bounce to a forged
	 * sender. */
	bool is_accepted = must_report;
	for (size_t i = 0; i < count; i++) {
		deliver_directly(op, service, mail, group[i], may_queue || mail->has_received_id);
		const struct error *err = group[i]->outcome.err;
		bool waits = service->local_queue && error_is_temporary(err);
		is_accepted |= !err || waits;
		/* With sending off there are no bounces, so permanent failures stay refused. */
		if (err && (waits || service->queue))
			failed[failed_count++] = group[i];
	}
	/* With sending off, no bounce can report a full mailbox, and a refusal would be wrong for
	 * the recipients who have the mail. So the full mailbox takes the mail too, unless the mail
	 * comes from a repository and can stay there. */
	const bool overfills = is_accepted && !service->queue && uuid_is_nil(mail->stored_id);
	for (size_t i = 0; overfills && i < count; i++) {
		if (!group[i]->outcome.err || group[i]->outcome.err->kind != ERR_LIMIT)
			continue;
		mail->ignores_quota = true;
		deliver_directly(op, service, mail, group[i], may_queue || mail->has_received_id);
		mail->ignores_quota = false;
	}
	if (failed_count && is_accepted)
		enqueue(op, service, mail, failed, failed_count, true);
}
