/* Submits mail that does not arrive by SMTP. The mail passes the stages of an authenticated SMTP
 * session: the rules and checks for the sender and each recipient, the preparation of the content,
 * and then intake(). A tracked submission is recorded before the mail is handed over. The record is
 * confirmed if the mail is accepted, destroyed if the mail is refused, and left as it is if the
 * outcome is uncertain. */

#include "mta/intake/submit.h"

#include "base/clock.h"
#include "base/lexer.h"
#include "base/log.h"
#include "mta/intake/admission.h"
#include "mta/envelope/smtp_config.h"
#include "mta/envelope/smtp_parameters.h"
#include "mta/envelope/smtp_path.h"
#include "mta/intake/mail_guard.h"
#include "mta/intake/submission_checks.h"
#include "format/address.h"
#include "format/date.h"
#include "format/header.h"
#include "mta/mailauth/inbound.h"
#include "mta/intake/intake.h"
#include "format/compose.h"
#include "mta/intake/deferrals.h"
#include "mta/tracking/records.h"
#include "users/directory/tenants/tenants.h"

/* Rules and filters see a submission as mail from this listener. */
#define LISTENER "submission"

struct submitting {
	struct delivery_tracker tracker; /* must be the first member, for casts */
	struct op *op;
	const struct submit_service *service;
	struct submit_request *request;
	struct rule_client client;
	struct mail_parameters given;
	struct delivery_recipient *recipients;
	size_t count;
	struct delivery_mail mail;
	/* Holds the tracker's data, because delivery releases parts of the operation's arena. */
	struct arena tracked;
	bool is_counted; /* deferrals_count() must not be called for this mail again */
	bool has_queued;
};

static struct error *refuse(struct submitting *s, enum submit_fault fault, struct slice text)
{
	s->request->fault = fault;
	return op_fail(s->op, ERR_DENIED, SLICE_FMT, SLICE_ARG(text));
}

static struct error *refuse_by_rule(struct submitting *s, struct slice reply)
{
	return refuse(
		s, slice_starts_with(reply, SLICE("4")) ? SUBMIT_DEFERRED : SUBMIT_REFUSED, reply);
}

/* Returns the SMTP reply with which the rules refuse the stage, or an empty slice. */
static struct slice ask_rules(
	struct submitting *s, enum rule_stage stage, const struct delivery_recipient *recipient)
{
	struct rule_facts facts = {.id = s->op->id, .client = s->client};
	if (stage >= STAGE_MAIL) {
		facts.sender = s->request->record.sender.address;
		facts.size = s->request->content.len;
		facts.recipient_count = s->count + 1;
	}
	const struct rule_decision decision =
		admission_ask_rules(s->op, s->service->rules, stage, &facts, recipient);
	if (decision.err)
		deferrals_count(s->op, decision.err);
	for (const struct rule_firing *fired = decision.fired; fired; fired = fired->next)
		rules_trace(s->op->id, 0, fired, recipient ? recipient->address : SLICE_NONE);
	return decision.reply;
}

/* ---- The envelope ---- */

/* Is the address valid in MAIL or RCPT as it is? A non-ASCII address turns SMTPUTF8 on. */
static bool take_address(struct submitting *s, struct slice address)
{
	struct buf line = buf_in(&s->op->arena);
	struct smtp_path path;
	buf_append(&line, SLICE("TO:<"));
	buf_append(&line, address);
	buf_append_char(&line, '>');
	if (smtp_parse_path(s->op, buf_as_slice(&line), SLICE("TO"), &path) ||
		!slice_equal(path.address, address))
		return false;
	s->given.is_utf8 |= !path.is_ascii;
	return true;
}

static struct error *check_sender(struct submitting *s)
{
	const struct submission_address *sender = &s->request->record.sender;
	const struct delivery_service *delivery = s->service->delivery;
	unsigned offers = delivery->queue ? OFFERS_PRIORITY | OFFERS_HOLD | OFFERS_REQUIRETLS : 0;
	const char *wrong = smtp_read_mail_parameters(sender->parameters, offers, &s->given);
	if (wrong)
		return refuse(s, SUBMIT_BAD_PARAMETER, slice_from_cstr(wrong));
	if (!take_address(s, sender->address))
		return refuse(s, SUBMIT_BAD_SENDER, SLICE("The sender is not a valid address"));
	struct error *err = submission_check_sender(
		s->op, delivery->accounts, s->request->account, sender->address);
	if (err && err->kind == ERR_DENIED)
		s->request->fault = SUBMIT_BAD_SENDER;
	return err;
}

static struct error *check_sizes(struct submitting *s)
{
	const struct submit_request *request = s->request;
	if (request->content.len > smtp_config.max_message_bytes)
		return refuse(s, SUBMIT_TOO_LARGE, SLICE("Message too large"));
	if (!request->record.recipient_count)
		return refuse(s, SUBMIT_NO_RECIPIENTS, SLICE("The message has no recipients"));
	if (request->record.recipient_count > smtp_config.max_recipients)
		return refuse(s, SUBMIT_TOO_MANY_RECIPIENTS, SLICE("Too many recipients"));
	for (size_t i = 0; i < request->record.recipient_count; i++) {
		const char *wrong =
			smtp_check_rcpt_parameters(request->record.recipients[i].given.parameters);
		if (wrong)
			return refuse(s, SUBMIT_BAD_PARAMETER, slice_from_cstr(wrong));
	}
	return NULL;
}

/* A permanent error concerns only this recipient. */
static struct error *resolve(struct submitting *s, struct delivery_recipient *recipient)
{
	struct op *op = s->op;
	struct slice refusal;
	if (!recipient->address.len || !take_address(s, recipient->address))
		return op_fail(op, ERR_INVALID, "Invalid address");
	struct error *err = admission_check_recipient(op, s->service->delivery,
		s->request->record.sender.address, true, recipient, &refusal);
	if (err && err->kind == ERR_DENIED)
		return op_fail(op, ERR_DENIED, "This server does not send mail to other domains");
	return refusal.len ? op_fail(op, ERR_DENIED, SLICE_FMT, SLICE_ARG(refusal)) : err;
}

static struct error *check_recipients(struct submitting *s)
{
	struct submit_request *request = s->request;
	size_t total = request->record.recipient_count;
	struct buf reasons = buf_in(&s->op->arena);
	s->recipients = ARENA_ARRAY(&s->op->arena, struct delivery_recipient, total);
	request->bad_recipients = ARENA_ARRAY(&s->op->arena, struct slice, total);
	for (size_t i = 0; i < total; i++) {
		const struct submission_address *given = &request->record.recipients[i].given;
		struct delivery_recipient recipient = {.address = given->address,
			.parameters = given->parameters,
			.writer = {WRITER_USER, request->account}};
		struct error *err = resolve(s, &recipient);
		if (error_is_temporary(err))
			return err;
		struct slice reason =
			err ? slice_from_cstr(err->message) : ask_rules(s, STAGE_RCPT, &recipient);
		if (!err && slice_starts_with(reason, SLICE("4")))
			return refuse_by_rule(s, reason);
		if (!err && !reason.len) {
			s->recipients[s->count++] = recipient;
			continue;
		}
		if (!request->bad_recipient_count)
			buf_printf(&reasons, "<" SLICE_FMT ">: " SLICE_FMT,
				SLICE_ARG(given->address), SLICE_ARG(reason));
		request->bad_recipients[request->bad_recipient_count++] = given->address;
	}
	return reasons.len ? refuse(s, SUBMIT_BAD_RECIPIENTS, buf_as_slice(&reasons)) : NULL;
}

static struct error *check_envelope(struct submitting *s)
{
	static const enum rule_stage stages[] = {STAGE_CONNECT, STAGE_AUTH, STAGE_MAIL};
	TRY(check_sizes(s));
	TRY(check_sender(s));
	for (size_t i = 0; i < ARRAY_SIZE(stages); i++) {
		struct slice reply = ask_rules(s, stages[i], NULL);
		if (reply.len)
			return refuse_by_rule(s, reply);
	}
	return check_recipients(s);
}

/* ---- The content ---- */

static struct slice received_field(const struct submitting *s)
{
	struct buf out = buf_in(&s->op->arena);
	struct slice peer = s->request->client_address;
	bool is_ipv6 = slice_find_char(peer, ':') < peer.len;
	buf_append(&out, SLICE("Received: from unknown"));
	if (!smtp_config.hides_client && (is_ipv6 || slice_find_char(peer, '.') < peer.len))
		buf_printf(&out, " ([%s" SLICE_FMT "])", is_ipv6 ? "IPv6:" : "", SLICE_ARG(peer));
	buf_printf(&out, "\r\n\tby %s (Holdfast) with %s\r\n\tid %s;\r\n\t",
		s->service->delivery->server_name, s->request->is_tls ? "HTTPS" : "HTTP",
		uuid_text(&s->op->arena, s->op->id));
	date_print_rfc5322(
		&out, (struct date){.seconds = (int64_t)(clock_realtime_us() / US_PER_S)});
	buf_append(&out, SLICE("\r\n"));
	return buf_as_slice(&out);
}

static struct error *prepare_mail(struct submitting *s)
{
	struct submit_request *request = s->request;
	const struct delivery_service *delivery = s->service->delivery;
	const char *wrong = admission_content_refusal(request->content);
	if (wrong)
		return refuse(s, SUBMIT_BAD_CONTENT, slice_from_cstr(wrong));
	s->mail = (struct delivery_mail){.sender = request->record.sender.address,
		.sender_parameters = request->record.sender.parameters,
		.received_by_us = received_field(s),
		.content = request->content,
		.protocol = LISTENER,
		.peer = arena_cstr(&s->op->arena, request->client_address),
		.flags = mail_parameters_flags(&s->given),
		.priority = s->given.priority,
		.release_us = s->given.release_us,
		.tracker = request->is_tracked ? &s->tracker : NULL};
	struct error *err = submission_prepare(s->op, delivery, request->account, true, &s->mail);
	if (err && !error_is_temporary(err))
		request->fault = err->kind == ERR_DENIED ? SUBMIT_BAD_AUTHOR : SUBMIT_BAD_CONTENT;
	TRY(err);
	if (mailauth_config.mx_checks)
		s->mail.content = auth_results_remove(
			s->op, slice_from_cstr(delivery->server_name), s->mail.content);
	return NULL;
}

/* ---- The record ---- */

static void mail_queued(struct delivery_tracker *tracker, const struct queue_request *queued)
{
	struct submitting *s = (struct submitting *)tracker;
	s->has_queued = true;
	for (size_t i = 0; i < queued->target_count; i++)
		submission_take_state(
			&s->tracked, &s->request->record, &queued->targets[i].recipient);
}

static struct error *begin_record(struct submitting *s)
{
	struct submission_record *record = &s->request->record;
	struct slice content = s->mail.content;
	struct header_field field;
	if (header_find(
		    slice_range(content, 0, header_length(content)), SLICE("Message-ID"), &field) ||
		header_find(s->mail.received_by_us, SLICE("Message-ID"), &field))
		record->message_id = message_id_next(&field.value);
	record->changed_us = clock_realtime_us();
	record->send_at_us = MAX_OF(record->changed_us, s->given.release_us);
	record->undo = s->given.release_us > record->changed_us ? UNDO_PENDING : UNDO_FINAL;
	struct error *err =
		submission_begin(s->op, s->service->delivery->store, s->request->account, record);
	if (err && err->kind == ERR_LIMIT)
		return refuse(s, SUBMIT_DEFERRED, slice_from_cstr(err->message));
	/* The mail is not sent, whether or not the record was written. */
	return err ? op_fail(s->op, ERR_UNAVAILABLE, "record the submission: %s",
			     error_chain(&s->op->arena, err))
		   : NULL;
}

/* Records the result for a recipient that the queue does not track. The sender is not told of a
 * rule that has kept or discarded the mail, or of the individual members of a group. */
static void settle(struct submitting *s, struct submission_recipient *recipient,
	const struct intake_result *result, size_t given)
{
	const struct intake_outcome *refused = NULL;
	size_t count = 0, direct = 0;
	for (size_t i = 0; i < result->outcome_count; i++) {
		const struct intake_outcome *one = &result->outcomes[i];
		if (one->given != given || one->is_copy)
			continue;
		count++;
		direct += one->is_direct;
		refused = one->kind == OUTCOME_REFUSED ? one : refused;
	}
	struct submission_target target = {.outcome = SUBMISSION_IN_MAILBOX};
	struct slice reply = SLICE("250 2.0.0 Delivered to the mailbox");
	if (refused && count > 1) {
		target.outcome = SUBMISSION_UNKNOWN;
		reply = SLICE("250 2.0.0 Not every recipient has accepted the message");
	} else if (refused) {
		const struct error *err = refused->err;
		target.outcome = SUBMISSION_FAILED;
		reply = !err ? refused->reply
			     : slice_printf(&s->op->arena, "550 5.0.0 %s",
				       err->kind == ERR_LIMIT ? "Mailbox full" : err->message);
	} else if (direct < count) {
		return;
	}
	submission_set_target(&s->tracked, recipient, target, reply);
}

static void settle_unqueued(struct submitting *s, const struct intake_request *request,
	const struct intake_result *result)
{
	struct submission_record *record = &s->request->record;
	for (size_t i = 0; i < record->recipient_count; i++) {
		if (record->recipients[i].target_count)
			continue;
		/* This recipient's mail was not queued, so a cancellation could not stop it. It may
		 * be in a repository, for example. */
		record->undo = UNDO_FINAL;
		settle(s, &record->recipients[i], result, intake_first_mention(request, i));
	}
}

/* The mail has already been accepted or refused, so a failure here is logged and does not fail the
 * submission. */
static void end_record(struct submitting *s, bool is_accepted)
{
	struct mail_store *store = s->service->delivery->store;
	struct submit_request *request = s->request;
	struct error *err =
		is_accepted
			? submission_confirm(s->op, store, request->account, &request->record)
			: submission_destroy(s->op, store, request->account, request->record.id);
	if (err)
		log_warn(s->op, "submission-not-updated", FIELD_ID("mail", s->op, s->op->id),
			FIELD_ERROR(s->op, err));
}

/* ---- Handing over ---- */

/* Turns the reply into the submission's error. Returns NULL also if only some recipients were
 * refused permanently, because sending the mail again would not help. */
static struct error *judge(struct submitting *s, const struct intake_reply *reply)
{
	bool has_reached_some = reply->has_direct || !uuid_is_nil(reply->queue_id);
	if (error_is_temporary(reply->err))
		return op_fail(s->op,
			has_reached_some || s->has_queued || !error_nothing_written(reply->err)
				? ERR_UNCERTAIN
				: ERR_UNAVAILABLE,
			"submit the message: %s", error_chain(&s->op->arena, reply->err));
	if (has_reached_some || intake_is_accepted(reply))
		return NULL;
	return reply->err ? refuse(s, SUBMIT_REFUSED, slice_from_cstr(reply->err->message))
			  : refuse_by_rule(s, reply->refusal);
}

static struct error *take_in(struct submitting *s)
{
	AUTO_MAIL_GUARD(guard);
	TRY(mail_guard_enter(
		s->op, s->request->record.sender.address, s->request->content, &guard));
	TRY(prepare_mail(s));
	if (s->request->is_tracked)
		TRY(begin_record(s));
	const struct intake_request request = {.mail = &s->mail,
		.recipients = s->recipients,
		.recipient_count = s->count,
		.rules = s->service->rules,
		.client = s->client,
		.signed_content = s->request->content};
	const struct intake_result result = intake(s->op, s->service->delivery, &request);
	struct error *err = judge(s, result.replies);
	/* A reply without `err` was decided by a rule or a filter. Its deferral counts against the
	 * server's health only if it has a `fault`. */
	s->is_counted = !result.replies->err;
	if (s->is_counted && (!err || result.replies->fault))
		deferrals_count(s->op, err ? result.replies->fault : NULL);
	if (!s->request->is_tracked || (err && err->kind == ERR_UNCERTAIN))
		return err;
	if (!err)
		settle_unqueued(s, &request, &result);
	end_record(s, !err);
	return err;
}

static struct error *run(struct submitting *s)
{
	struct memory_reservation memory;
	TRY(check_envelope(s));
	const uint64_t tenant =
		tenant_share_key(s->op, s->service->delivery->accounts, s->request->login);
	TRY(admission_reserve_memory(s->op, tenant, memory_weight(s->request->content), &memory));
	struct error *err = take_in(s);
	memory_release(&memory);
	return err;
}

struct error *submit(
	struct op *op, const struct submit_service *service, struct submit_request *request)
{
	struct submitting s = {.tracker = {op->id, mail_queued},
		.op = op,
		.service = service,
		.request = request,
		.client = {.listener = SLICE(LISTENER),
			.address = request->client_address,
			.login = request->login,
			.is_tls = request->is_tls,
			.is_jmap = request->is_jmap,
			.is_trusted = true}};
	request->record.id = op->id;
	request->fault = SUBMIT_OTHER;
	struct error *err = run(&s);
	if (error_is_temporary(err) && !s.is_counted)
		deferrals_count(op, err);
	if (err) {
		log_info(op, "mail-refused", FIELD_SLICE("peer", request->client_address),
			FIELD_SLICE("sender", request->record.sender.address),
			FIELD_ERROR(op, err));
	} else {
		/* The record must outlive the tracker's arena. */
		const struct collection_item copy =
			submission_record_encode(&op->arena, &request->record);
		err = submission_record_decode(op, &copy, &request->record);
	}
	arena_done(&s.tracked);
	return err;
}

/* ---- Addresses in the header ---- */

static struct slice mailbox_of(struct arena *arena, const struct header_address *address)
{
	struct buf out = buf_in(arena);
	bool needs_quotes = false;
	for (size_t i = 0; i < address->local.len; i++)
		needs_quotes |= strchr(" \"(),:;<>@[\\]", AT(address->local, i)) != NULL;
	if (needs_quotes)
		lex_append_quoted(&out, address->local);
	else
		buf_append(&out, address->local);
	if (address->host.len)
		buf_append_char(&out, '@');
	buf_append(&out, address->host);
	return buf_as_slice(&out);
}

void submit_header_addresses(struct buf *out, struct slice content, const char *name)
{
	struct slice header = slice_range(content, 0, header_length(content));
	struct header_field field;
	while (header_next(&header, &field)) {
		struct address_list list;
		if (!slice_equal_nocase(field.name, slice_from_cstr(name)))
			continue;
		address_list_parse(out->arena, header_unfold(out->arena, field.value), &list);
		for (size_t i = 0; i < list.count; i++) {
			if (list.items[i].kind != ADDRESS_MAILBOX)
				continue;
			struct slice address = mailbox_of(out->arena, &list.items[i]);
			if (address.len)
				buf_append(out, slice_of(&address, sizeof(address)));
		}
	}
}
