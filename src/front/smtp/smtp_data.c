/* DATA and BDAT: receives the mail, and replies for its recipients. */

#include <stdlib.h>

#include "base/log.h"
#include "mta/intake/mail_guard.h"
#include "mta/intake/submission_checks.h"
#include "front/smtp/smtp_gateway.h"
#include "front/smtp/smtp_private.h"
#include "mta/intake/admission.h"
#include "mta/intake/intake.h"

/* ---- Replies: one per recipient in LMTP, one for all in SMTP ---- */

static void reply_to_all(struct smtp *smtp, const char *reply)
{
	size_t count = smtp->kind == SMTP_LMTP ? smtp->envelope->recipient_count : 1;
	for (size_t i = 0; i < count; i++)
		smtp_reply(smtp, "%s", reply);
}

static void reply_error_to_all(struct op *op, struct smtp *smtp, const struct error *err)
{
	size_t count = smtp->kind == SMTP_LMTP ? smtp->envelope->recipient_count : 1;
	for (size_t i = 0; i < count; i++)
		smtp_answer_error(op, smtp, err, SLICE_NONE);
}

static void send_reply(struct op *op, struct smtp *smtp, const struct intake_reply *reply)
{
	static const char *const remarks[] = {[RETRIES_NONE] = "",
		[RETRIES_SOME] = "duplicate suppressed for some recipients, ",
		[RETRIES_ALL] = "duplicate suppressed, already "};
	if (reply->refusal.len && reply->fault)
		smtp_count(op, smtp, reply->fault);
	if (reply->err)
		smtp_answer_error(op, smtp, reply->err, reply->about);
	else if (reply->refusal.len)
		smtp_reply(smtp, SLICE_FMT, SLICE_ARG(reply->refusal));
	else if (!uuid_is_nil(reply->queue_id))
		smtp_reply(smtp, "250 2.0.0 %squeued as %s",
			reply->has_direct ? "delivered to some recipients, " : "",
			uuid_text(&op->arena, reply->queue_id));
	else if (reply->has_direct)
		smtp_reply(smtp, "250 2.0.0 %sdelivered as %s", remarks[reply->retries],
			uuid_text(&op->arena, op->id));
	else
		smtp_reply(smtp, "250 2.0.0 accepted as %s", uuid_text(&op->arena, op->id));
}

/* ---- The complete mail ---- */

/* Behind a gateway, the mail's origin is the client that the gateway names. That client is never
 * trusted, even if its address is in outbound.networks. */
static struct error *describe_origin(
	struct op *op, struct smtp *smtp, struct slice content, struct rule_client *ret_client)
{
	TRY(smtp_describe_client(op, smtp, ret_client));
	if (!ret_client->is_gateway)
		return NULL;
	const struct gateway_client client =
		gateway_find_client(&op->arena, slice_from_cstr(smtp_config.gateways), content);
	smtp->envelope->gateway_client = arena_dup(&smtp->envelope->arena, client.address);
	ret_client->address = client.address;
	ret_client->helo = client.helo;
	return NULL;
}

/* Resolves the recipients again, with a stranger as the writer. At RCPT the trusted client counted
 * as the writer, and only the header has shown that it passes on a stranger's mail. */
static struct error *resolve_for_stranger(
	struct op *op, const struct smtp *smtp, const struct delivery_recipient **ret_recipients)
{
	const struct envelope *envelope = smtp->envelope;
	struct delivery_recipient *all =
		ARENA_ARRAY(&op->arena, struct delivery_recipient, envelope->recipient_count);
	for (size_t i = 0; i < envelope->recipient_count; i++) {
		all[i] = envelope->recipients[i];
		all[i].writer = (struct writer){WRITER_STRANGER};
		/* If the address has been removed since RCPT, the mail is deferred, and the
		 * client's retry finds that out. */
		if (!all[i].is_relayed)
			TRY(error_reclassify(admission_resolve(op, &smtp->service->delivery,
						     envelope->sender, true, &all[i]),
				ERR_UNAVAILABLE));
	}
	*ret_recipients = all;
	return NULL;
}

/* If no error is returned, the replies have been sent. */
static struct error *take_in(
	struct op *op, struct smtp *smtp, struct spool *spool, bool has_bare_ends)
{
	const struct envelope *envelope = smtp->envelope;
	struct delivery_mail mail;
	struct intake_request request = {.mail = &mail,
		.recipients = envelope->recipients,
		.recipient_count = envelope->recipient_count,
		.has_own_replies = smtp->kind == SMTP_LMTP,
		.rules = smtp->service->rules};
	struct slice content = SLICE("");
	const char *refusal;
	if (spool)
		TRY(spool_view(op, spool, &content));

	AUTO_MAIL_GUARD(guard);
	TRY(mail_guard_enter(op, envelope->sender, content, &guard));
	if (has_bare_ends)
		content = submission_fix_line_ends(&op->arena, content, true);
	TRY(describe_origin(op, smtp, content, &request.client));
	TRY(smtp_prepare_mail(op, smtp, &request.client, content, &mail, &refusal));
	if (refusal) {
		log_info(op, "mail-refused", FIELD_TEXT("peer", session_peer(smtp->session)),
			FIELD_SLICE("sender", envelope->sender), FIELD_TEXT("answer", refusal));
		smtp->errors += smtp_counts_refusals(smtp);
		reply_to_all(smtp, refusal);
		smtp_log_refusal(op, smtp, SLICE_NONE, content);
		return NULL;
	}
	if (mail.is_from_stranger)
		TRY(resolve_for_stranger(op, smtp, &request.recipients));
	request.auth = envelope->auth;
	request.signed_content = content;
	smtp_trace_firings(op, smtp);
	const struct intake_result result = intake(op, &smtp->service->delivery, &request);
	bool is_accepted = false;
	for (size_t i = 0; i < (request.has_own_replies ? request.recipient_count : 1); i++) {
		send_reply(op, smtp, &result.replies[i]);
		is_accepted |= intake_is_accepted(&result.replies[i]);
	}
	if (is_accepted)
		smtp_count(op, smtp, NULL);
	return NULL;
}

static void deliver(struct op *op, struct smtp *smtp, struct spool *spool, bool has_bare_ends)
{
	struct memory_reservation memory = {0};
	struct slice received = SLICE_NONE;
	struct error *err = spool ? spool_view(op, spool, &received) : NULL;
	if (!err)
		err = admission_reserve_memory(
			op, session_tenant(smtp->session), memory_weight(received), &memory);
	if (!err)
		err = take_in(op, smtp, spool, has_bare_ends);
	memory_release(&memory);
	if (!err)
		return;
	reply_error_to_all(op, smtp, err);
	smtp_log_refusal(op, smtp, SLICE_NONE, SLICE_NONE);
}

static const char *refusal_of(unsigned flags)
{
	if (flags & COMMAND_TOO_BIG)
		return "552 5.3.4 Message too large";
	if (flags & SMTP_BAD_LINE_END)
		return "554 5.6.0 Bare CR or LF is not allowed; end lines with CRLF";
	return NULL;
}

static enum step data_is_here(struct op *op, struct session *session, struct command *command)
{
	struct smtp *smtp = session_state(session);
	bool may_be_loose = smtp_config.bare_lf == BARE_LF_ACCEPT ||
			    (smtp_config.bare_lf == BARE_LF_TRUSTED && smtp_is_trusted(smtp));
	const char *refusal = refusal_of(command->flags & ~(may_be_loose ? SMTP_BAD_LINE_END : 0u));
	if (refusal) {
		smtp->errors++;
		reply_to_all(smtp, refusal);
		smtp_log_refusal(op, smtp, SLICE_NONE, SLICE_NONE);
	} else {
		deliver(op, smtp, command->body_count ? command->bodies[0].spool : NULL,
			command->flags & SMTP_BAD_LINE_END);
	}
	smtp_forget_envelope(smtp);
	return STEP_DONE;
}

static const char *not_ready(const struct smtp *smtp)
{
	if (!smtp->envelope)
		return "503 5.5.1 Send MAIL first";
	if (!smtp->envelope->recipient_count)
		return smtp->kind == SMTP_LMTP ? "503 5.5.1 No valid recipients"
					       : "554 5.5.1 No valid recipients";
	return NULL;
}

enum step smtp_data(struct op *op, struct smtp *smtp, struct command *command, struct slice args)
{
	if (slice_trim(args).len)
		return smtp_refuse(smtp, "501 5.5.4 DATA takes no argument");
	const char *missing = not_ready(smtp);
	if (!missing && (smtp->envelope->chunks || smtp->envelope->given.is_binary))
		missing = "503 5.5.1 This message must be sent with BDAT";
	if (missing)
		return smtp_refuse(smtp, "%s", missing);
	smtp_reply(smtp, "354 End data with <CR><LF>.<CR><LF>");
	session_expect(smtp->session, SMTP_MODE_DATA, LANE_DELIVER, data_is_here);
	return STEP_DONE;
}

/* ---- BDAT (RFC 3030) ---- */

static struct error *add_chunk(struct op *op, struct envelope *envelope, struct command *command)
{
	if (!envelope->chunks)
		envelope->chunks = spool_new();
	if (!command->body_count)
		return NULL;
	struct slice bytes;
	TRY(spool_view(op, command->bodies[0].spool, &bytes));
	spool_append(envelope->chunks, bytes);
	return NULL;
}

/* After a refused chunk the mail is incomplete, so its later chunks are refused too. */
static enum step break_off(struct op *op, struct smtp *smtp, bool is_last, const char *reply)
{
	struct envelope *envelope = smtp->envelope;
	bool has_recipients = envelope && envelope->recipient_count;
	enum step step = STEP_DONE;
	if (is_last && smtp->kind == SMTP_LMTP && has_recipients) {
		smtp->errors++;
		reply_to_all(smtp, reply);
	} else {
		step = smtp_refuse(smtp, "%s", reply);
	}
	if (has_recipients && !envelope->is_broken)
		smtp_log_refusal(op, smtp, SLICE_NONE, SLICE_NONE);
	if (envelope)
		envelope->is_broken = true;
	if (is_last)
		smtp_forget_envelope(smtp);
	return step;
}

static const char *chunk_refusal(const struct smtp *smtp, unsigned flags, uint64_t size)
{
	const char *missing = not_ready(smtp);
	if (missing)
		return missing;
	const struct envelope *envelope = smtp->envelope;
	if (envelope->is_broken)
		return "503 5.5.1 An earlier chunk was rejected";
	if (flags & SMTP_BAD_LINE_END)
		return SMTP_LINE_END_REPLY;
	uint64_t so_far = envelope->chunks ? spool_size(envelope->chunks) : 0;
	if (so_far + size > smtp_config.max_message_bytes)
		return refusal_of(COMMAND_TOO_BIG);
	return refusal_of(flags & COMMAND_TOO_BIG);
}

enum step smtp_bdat(struct op *op, struct smtp *smtp, struct command *command, struct slice args)
{
	if (command->flags & SMTP_BAD_CHUNK_SIZE) {
		smtp_reply(smtp, "501 5.5.4 Syntax: BDAT size [LAST]");
		return STEP_CLOSE; /* the start of the next command is unknown */
	}
	uint64_t size = 0;
	bool is_last = false;
	if (!smtp_parse_bdat(args, &size, &is_last))
		return smtp_refuse(smtp, "501 5.5.4 Syntax: BDAT size [LAST]");
	const char *refusal = chunk_refusal(smtp, command->flags, size);
	if (refusal)
		return break_off(op, smtp, is_last, refusal);
	struct error *err = add_chunk(op, smtp->envelope, command);
	if (err) {
		smtp_count(op, smtp, err);
		return break_off(op, smtp, is_last, "451 4.3.0 Temporary failure, try again later");
	}
	if (!is_last) {
		smtp_reply(smtp, "250 2.0.0 %llu octets received", (unsigned long long)size);
		return STEP_DONE;
	}
	deliver(op, smtp, smtp->envelope->chunks, false);
	smtp_forget_envelope(smtp);
	return STEP_DONE;
}
