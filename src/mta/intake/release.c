/* Takes mail out of a repository by passing it to intake() again. The stored recipients are
 * resolved again, and an address that has passed to another tenant meanwhile does not get the mail.
 * release_mail() skips the filters and rules, whereas reprocess_mail() and release_spam() run them.
 * A recipient is removed from the stored mail only after intake() has accepted the mail for it, and
 * the mail is deleted with its last recipient. The idempotency key comes from the mail's id in the
 * repository, so a call that is repeated after a crash gives a mailbox no second copy. */

#include "mta/intake/release.h"

#include "base/hash_map.h"
#include "mta/repository/manage.h"
#include "mta/scan/scan.h"
#include "users/directory/addresses/srs.h"
#include "users/directory/tenants/tenants.h"
#include "mta/envelope/ownership.h"

/* The mail is logged for the tenant of its login, and a bounce to an SRS sender goes on to the
 * original sender. So the sender also counts as having changed hands if the domain of the login or
 * of the original sender has. */
static struct error *find_senders_owner(struct op *op, struct accounts *accounts,
	const struct repository_mail *stored, struct address_owner *ret_owner)
{
	const struct slice sender = stored->envelope.sender;
	const uint64_t arrived_us = repository_arrived_us(stored);
	struct slice before_srs = SLICE_NONE;
	bool has_changed;
	struct error *err =
		srs_is_address(sender) ? srs_reverse(op, accounts, sender, &before_srs) : NULL;
	if (error_is_temporary(err))
		return err;
	TRY(ownership_began_after(op, accounts, sender, before_srs, arrived_us, &has_changed));
	if (!has_changed)
		TRY(ownership_began_after(
			op, accounts, sender, stored->envelope.login, arrived_us, &has_changed));
	if (has_changed) {
		*ret_owner = (struct address_owner){FORMER_TENANT_ID, true};
		return NULL;
	}
	return ownership_decide(op, accounts, stored->envelope.sender_tenant,
		uuid_made_at_us(stored->id), sender, ret_owner);
}

/* Builds the delivery_mail for a stored mail. `stored_id` supplies the idempotency key. The
 * operation's id cannot do that, because one operation may handle many mails. */
static struct delivery_mail mail_of(
	struct op *op, const struct repository_mail *stored, struct address_owner sender_owner)
{
	const struct repository_envelope *envelope = &stored->envelope;
	return (struct delivery_mail){.sender = envelope->sender,
		.sender_owner = sender_owner,
		.sender_parameters = envelope->parameters,
		.received_by_us = stored->received_by_us,
		.content = stored->content,
		.protocol = arena_cstr(&op->arena, envelope->protocol),
		.peer = arena_cstr(&op->arena, envelope->client_address),
		.flags = envelope->flags & ~QUEUE_IS_RELEASED,
		.spam_level = envelope->spam_level,
		.virus_level = envelope->virus_level,
		.login = envelope->login,
		.cause = stored->id,
		.stored_id = stored->id,
		.arrived_us = repository_arrived_us(stored)};
}

static struct error *fail_as_transferred(struct op *op, struct slice address)
{
	return op_fail(op, ERR_EXISTS,
		SLICE_FMT " has passed to another tenant since the mail arrived, so the mail "
			  "can only be downloaded or deleted",
		SLICE_ARG(address));
}

static struct error *require_same_tenant(struct op *op, struct accounts *accounts,
	const struct repository_mail *stored, struct uuid recorded, struct slice address)
{
	struct address_owner owner;
	TRY(ownership_decide(op, accounts, recorded, uuid_made_at_us(stored->id), address, &owner));
	return owner.has_changed ? fail_as_transferred(op, address) : NULL;
}

static struct error *require_same_sender(struct op *op, const struct delivery_mail *mail)
{
	if (!mail->sender_owner.has_changed)
		return NULL;
	return op_fail(op, ERR_EXISTS,
		"the domain of its sender or login was added, or has passed to another tenant, "
		"since the mail arrived, so the mail can only be downloaded or deleted");
}

/* Only a refused forward has both the protocol "queue" and an original address. */
static bool is_refused_forward(
	const struct repository_mail *stored, const struct repository_recipient *kept)
{
	return kept->original.len && slice_equal(stored->envelope.protocol, SLICE("queue"));
}

/* Resolves the recipient of a refused forward. If the alias or forward still has the target that
 * refused the mail, only that target gets the mail. Otherwise the operator has corrected the alias
 * or forward, and all its present targets get the mail. */
static struct error *resolve_forward(struct op *op, const struct delivery_service *service,
	const struct repository_mail *stored, const struct repository_recipient *kept,
	struct delivery_recipient *ret_recipient)
{
	const uint64_t stored_us = uuid_made_at_us(stored->id);
	struct delivery_recipient now = {.address = kept->original, .is_partial = true};
	bool is_user, is_same;
	TRY(require_same_tenant(op, service->accounts, stored, kept->tenant, kept->original));
	TRY(user_has_had_address(op, service->accounts, kept->original, UINT64_MAX, &is_user));
	TRY(user_has_had_address(op, service->accounts, kept->original,
		kept->user_at_us ? kept->user_at_us : stored_us, &is_same));
	if ((is_user || kept->user_at_us) && !is_same)
		return op_fail(op, ERR_EXISTS,
			SLICE_FMT " no longer has the same owner, so the mail can only be "
				  "downloaded or deleted",
			SLICE_ARG(kept->original));

	struct error *err = delivery_resolve(op, service, false, &now);
	if (err)
		return op_wrap(op, err, "resolve " SLICE_FMT, SLICE_ARG(kept->original));
	/* Find the target that refused. A group member's own forward to the same address does not
	 * count as that target. */
	for (size_t i = 0; i < now.target_count; i++)
		if (slice_equal(now.targets[i].address, kept->address) &&
			(ID_IS_NIL(now.targets[i].account) ||
				slice_equal(now.targets[i].via, kept->original))) {
			now.targets += i;
			now.target_count = 1;
		}
	*ret_recipient = now;
	return ownership_refuse_new_owners(op, service->accounts, kept->original, kept->original,
		now.targets, now.target_count, repository_arrived_us(stored));
}

/* Mail that was stored for one target is logged and forwarded for the tenant of the alias or
 * forwarding address. So that address must not have changed hands, unless the operator has handed
 * it over with its user. The check starts at the time of storing, because an earlier reprocess has
 * checked the period before it.
 */
static struct error *require_same_forwarder(struct op *op, struct accounts *accounts,
	const struct repository_mail *stored, const struct repository_recipient *kept)
{
	bool is_same_user = false, has_changed;
	if (kept->user_at_us)
		TRY(user_has_had_address(
			op, accounts, kept->original, kept->user_at_us, &is_same_user));
	TRY(ownership_began_after(op, accounts, SLICE_NONE, kept->original,
		uuid_made_at_us(stored->id), &has_changed));
	return has_changed && !is_same_user ? fail_as_transferred(op, kept->original) : NULL;
}

/* Resolves one stored recipient. If the mail was stored for one target of an alias, only that
 * target gets it, unless the target's address now leads elsewhere. An address that was local is
 * never relayed, even if its domain has been removed since. */
static struct error *resolve(struct op *op, const struct delivery_service *service,
	const struct repository_mail *stored, struct slice login, size_t index,
	struct delivery_recipient *ret_recipient)
{
	const struct repository_recipient *kept = &stored->recipients[index];
	struct delivery_recipient *recipient = ret_recipient;
	*recipient = (struct delivery_recipient){.address = kept->address,
		.parameters = kept->parameters,
		.route = kept->route,
		.has_null_sender = !stored->envelope.sender.len};
	if (is_refused_forward(stored, kept))
		return resolve_forward(op, service, stored, kept, recipient);
	TRY(require_same_tenant(op, service->accounts, stored, kept->tenant, kept->address));
	TRY(require_same_forwarder(op, service->accounts, stored, kept));

	struct error *err = delivery_resolve(op, service, kept->is_relayed, recipient);
	if (err)
		return op_wrap(op, err, "resolve " SLICE_FMT, SLICE_ARG(kept->address));

	if (kept->original.len) {
		for (size_t i = 0; i < recipient->target_count; i++)
			if (slice_equal(recipient->targets[i].address, kept->address)) {
				recipient->targets += i;
				recipient->target_count = 1;
			}
		recipient->address = kept->original;
		recipient->is_relayed = false;
		recipient->is_partial = true;
	}
	/* The tenant that has led the mail to this address may get it in a newer domain of its own.
	 * The caller has cleared a login that has changed hands. */
	const struct slice exempt = kept->original.len ? kept->original
				    : kept->is_relayed ? login
						       : kept->address;
	return ownership_refuse_new_owners(op, service->accounts, exempt, kept->address,
		recipient->targets, recipient->target_count, repository_arrived_us(stored));
}

/* Leaves out the targets that an earlier recipient has. */
static void drop_repeats(struct hash_map *seen, struct delivery_recipient *recipient)
{
	size_t count = 0;
	for (size_t i = 0; i < recipient->target_count; i++) {
		if (hash_map_find(seen, recipient->targets[i].address))
			continue;
		hash_map_put(seen, recipient->targets[i].address, seen);
		recipient->targets[count++] = recipient->targets[i];
	}
	recipient->is_partial |= count < recipient->target_count;
	recipient->target_count = count;
}

/* A recipient that cannot be resolved gets no targets, and its error is put in `errors`. */
static struct delivery_recipient *resolve_all(struct op *op, const struct delivery_service *service,
	const struct repository_mail *stored, const struct delivery_mail *mail,
	struct error **errors)
{
	struct delivery_recipient *all =
		ARENA_ARRAY(&op->arena, struct delivery_recipient, stored->recipient_count);
	struct hash_map seen = {0};
	for (size_t i = 0; i < stored->recipient_count; i++) {
		errors[i] = resolve(op, service, stored, mail->login, i, &all[i]);
		/* If the sender has changed hands, another server would send its reports to the new
		 * owner. */
		for (size_t k = 0; k < all[i].target_count && !errors[i]; k++)
			if (all[i].targets[k].kind == TARGET_OUTSIDE)
				errors[i] = require_same_sender(op, mail);
		if (errors[i])
			all[i].target_count = 0;
		drop_repeats(&seen, &all[i]);
	}
	hash_map_done(&seen);
	return all;
}

static struct error *failure_of(struct op *op, const struct intake_reply *reply)
{
	if (!reply->refusal.len)
		return reply->err;
	return op_fail(op, reply->fault ? reply->fault->kind : ERR_DENIED,
		"the mail is refused: " SLICE_FMT, SLICE_ARG(reply->refusal));
}

/* Returns the error kind for mail that stays in the repository. A refusal becomes ERR_EXISTS. A
 * failure of the server keeps its kind, so that the caller knows to retry. */
static enum error_kind release_error_kind(const struct error *cause)
{
	bool is_refusal = cause->kind == ERR_INVALID || cause->kind == ERR_DENIED ||
			  cause->kind == ERR_NOT_FOUND || cause->kind == ERR_LIMIT;
	return is_refusal ? ERR_EXISTS : cause->kind;
}

struct error *release_mail(
	struct op *op, const struct delivery_service *service, const struct repository_mail *stored)
{
	size_t count = stored->recipient_count;
	struct error **errors = ARENA_ARRAY(&op->arena, struct error *, count), *first = NULL;
	struct address_owner sender_owner = {0};
	TRY(find_senders_owner(op, service->accounts, stored, &sender_owner));
	struct delivery_mail mail = mail_of(op, stored, sender_owner);
	/* If the sender's address has changed hands, the new owner must neither see the mail in its
	 * log nor sign it. */
	if (sender_owner.has_changed) {
		mail.login = SLICE_NONE;
		mail.flags &= (uint8_t)~QUEUE_MAY_SIGN;
	}

	/* The administrator has overruled the spam filter, so its result is dropped. */
	mail.flags = (uint8_t)((mail.flags & ~(QUEUE_IS_JUNK | QUEUE_HAS_FORGED_AUTHOR)) |
			       QUEUE_IS_RELEASED);
	mail.spam_level = 0;
	mail.protocol = "release";
	mail.peer = "administrator";
	mail.cannot_be_refused = true;
	const struct intake_request request = {.mail = &mail,
		.recipients = resolve_all(op, service, stored, &mail, errors),
		.recipient_count = count,
		.has_own_replies = true};
	const struct intake_result result = intake(op, service, &request);

	struct repository_recipient *pending =
		ARENA_ARRAY(&op->arena, struct repository_recipient, count);
	struct repository_mail rest = *stored;
	rest.recipients = pending;
	rest.recipient_count = 0;
	for (size_t i = 0; i < count; i++) {
		struct error *err = errors[i] ? errors[i] : failure_of(op, &result.replies[i]);
		if (err)
			pending[rest.recipient_count++] = stored->recipients[i];
		first = first ? first : err;
	}
	if (!first)
		return repository_delete(op, service->store, stored, 1);
	if (rest.recipient_count < count)
		TRY(repository_save_recipients(op, service->store, &rest));
	return op_fail(op, release_error_kind(first),
		"the mail stays in the repository for %zu of %zu recipients; " SLICE_FMT ": %s",
		rest.recipient_count, count, SLICE_ARG(pending[0].address),
		error_chain(&op->arena, first));
}

/* Takes the mail through intake again, but does not remove it from the repository. */
static struct error *process_again(struct op *op, const struct delivery_service *service,
	struct rules *rules, const struct repository_mail *stored, bool lifts_spam_verdict,
	struct intake_result *ret_result)
{
	const struct repository_envelope *envelope = &stored->envelope;
	struct address_owner sender_owner = {0};
	TRY(find_senders_owner(op, service->accounts, stored, &sender_owner));
	struct delivery_mail mail = mail_of(op, stored, sender_owner);
	TRY(require_same_sender(op, &mail));

	size_t count = stored->recipient_count;
	struct error **errors = ARENA_ARRAY(&op->arena, struct error *, count), *err = NULL;
	const struct intake_request request = {.mail = &mail,
		.recipients = resolve_all(op, service, stored, &mail, errors),
		.recipient_count = count,
		/* Mail that comes from the queue has passed the data stage already. */
		.rules = slice_equal(envelope->protocol, SLICE("queue")) ? NULL : rules,
		.lifts_spam_verdict = lifts_spam_verdict,
		.client = {.listener = envelope->protocol,
			.address = envelope->client_address,
			.helo = envelope->helo,
			.login = envelope->login,
			.is_trusted = envelope->login.len || envelope->flags & QUEUE_MAY_SIGN}};
	for (size_t i = 0; i < count && !err; i++)
		err = errors[i];
	if (!err) {
		*ret_result = intake(op, service, &request);
		err = failure_of(op, ret_result->replies);
	}
	return err ? op_fail(op, release_error_kind(err), "the mail stays in the repository: %s",
			     error_chain(&op->arena, err))
		   : NULL;
}

struct error *reprocess_mail(struct op *op, const struct delivery_service *service,
	struct rules *rules, const struct repository_mail *stored)
{
	TRY(process_again(op, service, rules, stored, false, &(struct intake_result){0}));
	return repository_delete(op, service->store, stored, 1);
}

/* If a module of rspamd, such as antivirus, has forced the quarantine, the reason has a further
 * text after a colon. */
bool release_is_for_spam(const struct repository_mail *stored)
{
	const struct slice reason = stored->envelope.reason;
	return slice_starts_with(reason, SLICE(SCAN_SPAM_REASON)) &&
	       slice_find_char(reason, ':') == reason.len && stored->envelope.spam_level &&
	       stored->envelope.virus_level <= 1;
}

struct error *release_spam(struct op *op, const struct delivery_service *service,
	struct rules *rules, const struct repository_mail *stored, size_t recipient,
	bool *ret_is_held)
{
	struct repository_mail own = *stored, rest = *stored;
	struct intake_result result = {0};
	own.recipients += recipient;
	own.recipient_count = 1;
	TRY(process_again(op, service, rules, &own, true, &result));
	*ret_is_held = true;
	for (size_t i = 0; i < result.outcome_count; i++) {
		const struct intake_outcome *outcome = &result.outcomes[i];
		if (!outcome->is_copy && (outcome->is_direct || outcome->kind == OUTCOME_STORED ||
						 outcome->kind == OUTCOME_QUEUED))
			*ret_is_held = false;
	}

	struct repository_recipient *others =
		ARENA_ARRAY(&op->arena, struct repository_recipient, stored->recipient_count);
	rest.recipients = others;
	rest.recipient_count = 0;
	for (size_t i = 0; i < stored->recipient_count; i++)
		if (i != recipient)
			others[rest.recipient_count++] = stored->recipients[i];
	return rest.recipient_count ? repository_save_recipients(op, service->store, &rest)
				    : repository_delete(op, service->store, stored, 1);
}
