/* MAIL and RCPT: the envelope. */

#include <stdlib.h>

#include "mta/intake/admission.h"
#include "mta/intake/submission_checks.h"
#include "front/smtp/smtp_private.h"
#include "users/directory/tenants/tenants.h"

/* ---- MAIL ---- */

static struct envelope *envelope_new(const struct smtp_path *path)
{
	struct envelope *envelope = HEAP_NEW(struct envelope);
	*envelope = (struct envelope){0};
	envelope->sender = arena_dup(&envelope->arena, path->address);
	envelope->sender_parameters = arena_dup(&envelope->arena, path->parameters);
	return envelope;
}

/* True if the sender is accepted. Otherwise the refusal has been sent. */
static bool mail_is_accepted(struct op *op, struct smtp *smtp, const struct smtp_path *path,
	struct envelope *envelope, enum step *ret_step)
{
	const char *wrong =
		smtp_read_mail_parameters(path->parameters, smtp_offers(smtp), &envelope->given);
	if (!wrong && !path->is_ascii && !envelope->given.is_utf8)
		wrong = "553 5.6.7 This address requires SMTPUTF8";
	if (!wrong && envelope->given.declared_size > smtp_config.max_message_bytes)
		wrong = "552 5.3.4 Message too large";
	if (wrong) {
		*ret_step = smtp_refuse(smtp, "%s", wrong);
		return false;
	}
	struct error *err = smtp->kind == SMTP_SUBMISSION
				    ? submission_check_sender(op, smtp->service->delivery.accounts,
					      smtp->account, path->address)
				    : NULL;
	struct slice refusal = err ? SLICE_NONE : smtp_ask_rules(op, smtp, STAGE_MAIL, NULL);
	*ret_step = STEP_DONE;
	if (err)
		smtp_answer_error(op, smtp, err, SLICE_NONE);
	else if (refusal.len)
		*ret_step = smtp_refuse_by_rule(smtp, refusal);
	else
		smtp_reply(smtp, "250 2.1.0 Sender accepted");
	return !err && !refusal.len;
}

enum step smtp_mail(struct op *op, struct smtp *smtp, struct command *command, struct slice args)
{
	if (smtp_moves_for_rules(smtp, command, STAGE_MAIL) ||
		smtp_log_has_to_wait(op, smtp, SLICE_NONE))
		return STEP_MORE;
	if (!smtp->hello[0] && smtp->must_greet)
		return smtp_refuse(
			smtp, "503 5.5.1 Send %s first", smtp->kind == SMTP_LMTP ? "LHLO" : "EHLO");
	if (smtp->kind == SMTP_SUBMISSION && !session_is_signed_in(smtp->session))
		return smtp_refuse(smtp, "530 5.7.0 Authentication required");
	if (smtp->envelope)
		return smtp_refuse(smtp, "503 5.5.1 Sender already specified");
	struct smtp_path path;
	struct error *err = smtp_parse_path(op, args, SLICE("FROM"), &path);
	if (err)
		return smtp_refuse(smtp, "501 5.1.7 %s", err->message);
	smtp->envelope = envelope_new(&path);
	enum step step;
	if (!mail_is_accepted(op, smtp, &path, smtp->envelope, &step)) {
		smtp_log_refusal(op, smtp, SLICE_NONE, SLICE_NONE);
		smtp_forget_envelope(smtp);
	}
	return step;
}

/* ---- RCPT ---- */

/* An allowance for the trace fields that we prepend, which the declared SIZE does not include. */
#define TRACE_BYTES_MAX KIB(2)

/* Might one of these accounts be over quota for the mail? SMTP has one reply for all recipients, so
 * such a recipient needs a transaction of its own. Otherwise the others would get the mail while
 * the sender is told that it failed. */
static struct error *needs_own_answer(struct op *op, struct smtp *smtp,
	const struct delivery_target *targets, size_t count, bool *ret_needs)
{
	uint64_t size = smtp->envelope->given.declared_size + TRACE_BYTES_MAX;
	*ret_needs = false;
	/* With sending on, a bounce reports the full mailbox instead. */
	if (smtp->kind == SMTP_LMTP || smtp_sends(smtp))
		return NULL;
	for (size_t i = 0; i < count && !*ret_needs; i++) {
		bool has_room = false;
		if (targets[i].kind == TARGET_ACCOUNT)
			TRY(delivery_has_room(
				op, &smtp->service->delivery, targets[i].account, size, &has_room));
		*ret_needs = !has_room;
	}
	return NULL;
}

/* Is this a duplicate recipient that can be ignored? In LMTP it cannot, because each RCPT gets its
 * own reply to the mail. */
static bool is_named_already(const struct smtp *smtp, const struct smtp_path *path)
{
	const struct envelope *envelope = smtp->envelope;
	for (size_t i = 0; smtp->kind != SMTP_LMTP && i < envelope->recipient_count; i++)
		if (slice_equal(envelope->recipients[i].address, path->address) &&
			slice_equal(envelope->recipients[i].parameters, path->parameters))
			return true;
	return false;
}

/* A target is resolved in the arena of RCPT, and is needed until the end of DATA. The initialiser
 * has no designators, so that the compiler reports a missing member. */
#pragma GCC diagnostic push
#pragma GCC diagnostic error "-Wmissing-field-initializers"
static struct delivery_target copy_target(struct arena *arena, const struct delivery_target *from)
{
	return (struct delivery_target){from->account, arena_dup(arena, from->address), from->kind,
		arena_dup(arena, from->reply), from->is_away, arena_dup(arena, from->via),
		arena_dup(arena, from->exit), arena_dup(arena, from->forwarders),
		from->last_acquired_us};
}
#pragma GCC diagnostic pop

static void add_recipient(struct envelope *envelope, const struct smtp_path *path,
	const struct delivery_recipient *resolved)
{
	const struct delivery_target *targets = resolved->targets;
	size_t count = resolved->target_count;
	struct arena *arena = &envelope->arena;
	struct delivery_recipient *recipient =
		ARENA_PUSH(arena, envelope->recipients, envelope->recipient_count);
	*recipient = (struct delivery_recipient){.address = arena_dup(arena, path->address),
		.parameters = arena_dup(arena, path->parameters),
		.targets = ARENA_ARRAY(arena, struct delivery_target, count),
		.target_count = count,
		.is_relayed = resolved->is_relayed};
	for (size_t i = 0; i < count; i++)
		recipient->targets[i] = copy_target(arena, &targets[i]);
}

/* *ret_waits: the client must send to this recipient in a separate transaction. */
static struct error *rcpt_resolve(struct op *op, struct smtp *smtp, const struct smtp_path *path,
	bool *ret_waits, struct slice *ret_refusal)
{
	struct envelope *envelope = smtp->envelope;
	struct delivery_recipient recipient = {.address = path->address,
		.parameters = path->parameters,
		.writer = {smtp_is_trusted(smtp) ? WRITER_USER : WRITER_STRANGER, smtp->account}};
	bool is_alone;
	*ret_waits = false;
	*ret_refusal = SLICE_NONE;
	if (is_named_already(smtp, path))
		return NULL;
	TRY(admission_check_recipient(op, &smtp->service->delivery, envelope->sender,
		smtp_sends(smtp) && smtp_is_trusted(smtp), &recipient, ret_refusal));
	if (!ret_refusal->len)
		TRY(admission_check_abuse(op, &smtp->service->delivery, smtp->account,
			envelope->sender, envelope->recipient_count, &recipient, ret_refusal));
	if (ret_refusal->len)
		return NULL;
	TRY(needs_own_answer(op, smtp, recipient.targets, recipient.target_count, &is_alone));
	*ret_waits = envelope->recipient_count && (is_alone || envelope->is_for_one);
	if (*ret_waits)
		return NULL;
	*ret_refusal = smtp_ask_rules(op, smtp, STAGE_RCPT, &recipient);
	if (ret_refusal->len)
		return NULL;
	envelope->is_for_one = is_alone;
	if (!envelope->recipient_count)
		session_work_for(smtp->session, recipient.targets->account.uuid,
			tenant_share_key(op, smtp->service->delivery.accounts,
				delivery_local_address(&recipient)));
	add_recipient(envelope, path, &recipient);
	return NULL;
}

static enum step answer_recipient(struct op *op, struct smtp *smtp, const struct smtp_path *path)
{
	bool waits;
	struct slice refusal;
	struct error *err = rcpt_resolve(op, smtp, path, &waits, &refusal);
	if (err && op->has_to_wait)
		return STEP_MORE; /* not cached: retry on a worker */
	if (err && err->kind == ERR_INVALID)
		return smtp_refuse(smtp, "553 5.1.3 %s", err->message);
	if (!err && refusal.len) {
		smtp_reply(smtp, SLICE_FMT, SLICE_ARG(refusal));
		return STEP_DONE;
	}
	if (!err) {
		smtp_reply(smtp, waits ? "452 4.5.3 A mailbox is nearly full; send to this "
					 "recipient separately"
				       : "250 2.1.5 Recipient accepted");
		return STEP_DONE;
	}
	/* Unknown recipients count as errors, to limit address harvesting and the log lines that it
	 * causes. A trusted client's unknown recipients do not count, because its list may have
	 * many former members. */
	bool guessed = err->kind == ERR_NOT_FOUND || err->kind == ERR_DENIED;
	smtp->errors += guessed && smtp_counts_refusals(smtp) && !smtp_is_trusted(smtp);
	if (smtp->errors > smtp_config.max_errors) {
		smtp_reply(smtp, "421 4.7.0 Too many errors");
		return STEP_CLOSE;
	}
	smtp_answer_error(op, smtp, err, path->address);
	return STEP_DONE;
}

enum step smtp_rcpt(struct op *op, struct smtp *smtp, struct command *command, struct slice args)
{
	if (smtp_moves_for_rules(smtp, command, STAGE_RCPT))
		return STEP_MORE;
	struct envelope *envelope = smtp->envelope;
	if (!envelope || envelope->chunks)
		return smtp_refuse(smtp, "503 5.5.1 Send MAIL first");
	struct smtp_path path;
	struct error *err = smtp_parse_path(op, args, SLICE("TO"), &path);
	if (err || !path.address.len)
		return smtp_refuse(smtp, "501 5.1.3 %s",
			err ? err->message : "The recipient address is empty");
	const char *wrong = smtp_check_rcpt_parameters(path.parameters);
	if (wrong)
		return smtp_refuse(smtp, "%s", wrong);
	if (!path.is_ascii && !envelope->given.is_utf8)
		return smtp_refuse(smtp, "553 5.6.7 This address requires SMTPUTF8");
	if (envelope->recipient_count >= smtp_config.max_recipients) {
		/* This is not counted as an error (RFC 5321 4.5.3.1.10): the accepted recipients
		 * must get the mail, however many more the client names. */
		smtp_reply(smtp, "452 4.5.3 Too many recipients");
		return STEP_DONE;
	}
	if (smtp_log_has_to_wait(op, smtp, path.address))
		return STEP_MORE;
	enum step step = answer_recipient(op, smtp, &path);
	if (step != STEP_MORE)
		smtp_log_refusal(op, smtp, path.address, SLICE_NONE);
	return step;
}
