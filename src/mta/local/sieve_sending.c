/* Turns the Sieve actions redirect, reject, vacation and notify into outgoing mail. The admission
 * charges redirects and notifications to the daily limits, and takes out the recipients in other
 * domains that the user may not reach. The planning builds a struct outgoing for each mail, and has
 * the server vouch only for a message that the user could have submitted. Nothing is sent here:
 * filing.c commits the mail to the outbox. */

#include "mta/local/sieve_sending.h"

#include "node/steps.h"
#include "users/directory/addresses/forward_policy.h"
#include "users/directory/addresses/leavers.h"
#include "users/directory/addresses/srs.h"
#include "mta/envelope/safeguards.h"
#include "mta/envelope/sender_check.h"
#include "users/scripts/memory.h"
#include "format/header.h"
#include "users/directory/tenants/tenants.h"
#include "mta/envelope/ownership.h"

#define REASON_MAX 400
#define NEW_OWNER "it leads to an address that has got a new owner since the mail arrived"

static void add(struct buf *list, const struct outgoing *outgoing)
{
	buf_append(list, slice_of(outgoing, sizeof(*outgoing)));
}

static void note_skipped(struct op *op, const struct filing *filing, const char *why)
{
	steps_record_detail(
		op, filing->target->account.uuid, "sieve", "not sent", slice_from_cstr(why));
}

/* Builds the redirected message. Return-Path is removed, because the next delivery adds its own. */
static struct slice redirected_content(
	struct op *op, const struct filing *filing, struct slice content, bool is_edited)
{
	struct buf out = buf_in(&op->arena);
	struct slice rest = content;
	struct header_field first;
	if (header_next(&rest, &first) && slice_equal_nocase(first.name, SLICE("Return-Path")))
		content = rest;
	buf_reserve(&out, content.len + 2 * filing->target->address.len + 64);
	buf_printf(&out, SIEVE_REDIRECTED_FIELD ": " SLICE_FMT "\r\n",
		SLICE_ARG(filing->target->address));
	if (is_edited)
		buf_printf(&out, SIEVE_EDITED_FIELD ": " SLICE_FMT "\r\n",
			SLICE_ARG(filing->target->address));
	buf_append(&out, content);
	return buf_as_slice(&out);
}

/* The redirects of one script usually have the same content, which is then built once. */
struct redirected {
	const char *source;
	struct slice content;
};

/* A script must not pass mail from a repository to the next owner of another tenant's domain. */
static struct error *check_recipient_owners(
	struct op *op, const struct filing *filing, const struct delivery_recipient *recipient)
{
	if (!filing->mail->arrived_us)
		return NULL;
	return ownership_refuse_new_owners(op, filing->service->accounts, filing->target->address,
		recipient->address, recipient->targets, recipient->target_count,
		filing->mail->arrived_us);
}

static struct error *plan_redirect(struct op *op, const struct filing *filing,
	const struct sieve_action *action, bool is_kept, struct redirected *last, struct buf *list)
{
	const struct delivery_mail *mail = filing->mail;
	for (size_t i = 0; i < action->recipient_count; i++) {
		struct delivery_recipient recipient = {.address = action->recipients[i],
			.writer = {WRITER_USER, filing->target->account}};
		struct error *err = delivery_resolve(op, filing->service, true, &recipient);
		if (error_is_temporary(err))
			return err;
		if (err)
			return op_fail(op, ERR_INVALID, "cannot redirect to " SLICE_FMT ": %s",
				SLICE_ARG(recipient.address), err->message);
		if (recipient.target_count == 1 &&
			slice_equal(recipient.targets->reply, CLOSED_GROUP_REPLY))
			return op_fail(op, ERR_INVALID,
				"the user may not write to the group " SLICE_FMT,
				SLICE_ARG(recipient.address));

		/* The user must not see the error's text, which may name another tenant's target.
		 */
		err = check_recipient_owners(op, filing, &recipient);
		if (err && err->kind == ERR_EXISTS)
			return op_fail(op, ERR_INVALID,
				"cannot redirect to " SLICE_FMT ": " NEW_OWNER,
				SLICE_ARG(recipient.address));
		TRY(err);
	}
	/* After editheader, a signature would vouch for fields that the author did not write. */
	bool is_edited = action->content.ptr != filing->request.content.ptr;
	if (last->source != action->content.ptr)
		*last = (struct redirected){action->content.ptr,
			redirected_content(op, filing, action->content, is_edited)};
	struct uuid sender_tenant = {0};
	if (slice_equal_nocase(action->sender, mail->sender))
		TRY(ownership_to_record(op, filing->service->accounts, mail->sender_owner,
			mail->sender, &sender_tenant));
	add(list, &(struct outgoing){.sender = action->sender,
			  .sender_tenant = sender_tenant,
			  .forwarder = filing->target->address,
			  .recipients = action->recipients,
			  .recipient_count = action->recipient_count,
			  .content = last->content,
			  .flags = mail->flags & (uint8_t) ~(is_edited ? QUEUE_MAY_SIGN : 0),
			  .spam_level = mail->spam_level,
			  .virus_level = mail->virus_level,
			  .cause = op->id,
			  .arrived_us = mail->arrived_us,
			  .memory_key = is_kept ? action->key : SLICE_NONE,
			  .memory_seconds = action->seconds});
	return NULL;
}

static struct slice with_author(struct arena *arena, struct slice content, struct slice author)
{
	struct buf out = buf_in(arena);
	struct slice header = slice_range(content, 0, header_length(content));
	size_t end = 0;
	buf_printf(&out, "From: <" SLICE_FMT ">\r\n", SLICE_ARG(author));
	for (struct header_field field; header_next(&header, &field); end += field.raw.len)
		if (!slice_equal_nocase(field.name, SLICE("From")) &&
			!slice_equal_nocase(field.name, SLICE("Sender")) &&
			!slice_equal_nocase(field.name, SLICE("Resent-From")))
			buf_append(&out, field.raw);
	buf_append(&out, slice_from(content, end));
	return buf_as_slice(&out);
}

/* Replaces an author address that the user may not use. The content becomes empty if the user
 * cannot be the author either. */
static struct error *correct_author(
	struct op *op, const struct filing *filing, struct slice *inout_content)
{
	struct accounts *accounts = filing->service->accounts;
	const struct delivery_target *user = filing->target;
	bool is_elsewhere;
	struct error *err =
		submission_check_reply_author(op, accounts, user->account, *inout_content);
	if (!err || error_is_temporary(err))
		return err;
	TRY(domain_is_elsewhere(op, accounts, user->address, &is_elsewhere));
	*inout_content =
		is_elsewhere ? SLICE_NONE : with_author(&op->arena, *inout_content, user->address);
	return NULL;
}

/* A disabled user can submit nothing, so no script of that user is vouched for. The exception is
 * a leaver's vacation reply, which tells senders where to write. */
static struct error *check_author(
	struct op *op, const struct filing *filing, const struct sieve_action *action)
{
	struct accounts *accounts = filing->service->accounts;
	const struct account_id account = filing->target->account;
	struct user_info user;
	struct error *refusal =
		submission_check_script_author(op, accounts, account, action->content);
	if (!refusal || error_is_temporary(refusal) || action->kind != SIEVE_VACATION)
		return refusal;
	TRY(user_get(op, accounts, filing->target->address, &user));
	return user.has_left && ID_EQUAL(user.account, account)
		       ? submission_check_reply_author(op, accounts, account, action->content)
		       : refusal;
}

/* Checks whether a Sieve notification or reply would reach a domain's new owner. It quotes the
 * released mail, which that owner must not see. */
static struct error *reaches_new_owner(struct op *op, const struct filing *filing,
	const struct sieve_action *action, bool *ret_reaches)
{
	*ret_reaches = false;
	for (size_t i = 0; filing->mail->arrived_us && i < action->recipient_count; i++) {
		struct delivery_recipient recipient = {.address = action->recipients[i]};
		struct error *err = delivery_resolve(op, filing->service, true, &recipient);
		/* An unknown address counts too, because its domain's owner sees the refusal in the
		 * mail log. */
		if (!err || err->kind == ERR_NOT_FOUND)
			err = check_recipient_owners(op, filing, &recipient);
		if (err && err->kind == ERR_EXISTS)
			*ret_reaches = true;
		else if (err && err->kind != ERR_INVALID && err->kind != ERR_DENIED)
			return err;
	}
	return NULL;
}

/* We vouch, by DKIM and SPF, only for a message that the user could submit as it is. */
static struct error *plan_message(struct op *op, const struct filing *filing,
	const struct sieve_action *action, struct buf *list)
{
	bool is_vacation = action->kind == SIEVE_VACATION, has_replied = false;
	struct account_id account = filing->target->account;
	if (!filing->service->queue) {
		note_skipped(op, filing, "outbound.enabled is off");
		return NULL;
	}
	if (is_vacation && !mail_may_be_answered(filing->mail->flags)) {
		note_skipped(op, filing, "the sender is forged");
		return NULL;
	}
	/* A reply quotes the mail, so it must not reach the next owner of the sender's address. */
	if (is_vacation && filing->mail->sender_owner.has_changed) {
		note_skipped(op, filing, "the sender's address has passed to another tenant");
		return NULL;
	}
	bool has_new_owner;
	TRY(reaches_new_owner(op, filing, action, &has_new_owner));
	if (has_new_owner) {
		note_skipped(op, filing, NEW_OWNER);
		return NULL;
	}
	if (is_vacation)
		TRY(sieve_memory_has(
			op, filing->service->store, account, action->key, &has_replied));
	if (has_replied) {
		note_skipped(op, filing, "the sender has had a vacation reply");
		return NULL;
	}
	/* The author of a rejection is the server, so it needs no check. */
	struct error *foreign =
		action->kind == SIEVE_REJECT ? NULL : check_author(op, filing, action);
	if (error_is_temporary(foreign))
		return foreign;
	struct slice content = action->content;
	if (foreign)
		TRY(correct_author(op, filing, &content));
	if (!content.len) {
		note_skipped(op, filing, "the domain is hosted elsewhere");
		return NULL;
	}
	struct outgoing outgoing = {.sender = foreign ? SLICE_NONE : action->sender,
		.recipients = action->recipients,
		.recipient_count = action->recipient_count,
		.content = content,
		.flags = foreign ? 0 : QUEUE_MAY_SIGN,
		.cause = op->id,
		.arrived_us = filing->mail->arrived_us,
		.memory_key = is_vacation ? action->key : SLICE_NONE,
		.memory_seconds = action->seconds};
	if (!slice_is_ascii(slice_range(outgoing.content, 0, header_length(outgoing.content))))
		outgoing.flags |= QUEUE_IS_UTF8;
	if (outgoing.recipient_count)
		add(list, &outgoing);
	return NULL;
}

/* A refusal in the SMTP session cannot reach a forged sender, so it is preferred. An MDN is sent
 * only for a reason that does not fit into an SMTP reply (RFC 5429 2.2). */
static struct error *plan_reject(struct op *op, const struct filing *filing,
	const struct sieve_action *action, struct buf *list)
{
	struct slice reason = slice_trim(action->reason);
	struct buf text = buf_in(&op->arena);
	if (!filing->mail->sender_owner.has_changed && !action->is_ereject && action->content.len &&
		filing->service->queue && mail_may_be_answered(filing->mail->flags) &&
		(!slice_is_ascii(reason) || reason.len > REASON_MAX))
		return plan_message(op, filing, action, list);
	if (filing->mail->cannot_be_refused)
		return op_fail(op, ERR_INVALID, "rejecting queued mail needs outbound.enabled");
	if (!reason.len || !slice_is_ascii(reason))
		reason = SLICE("Rejected by the recipient's mail filter");
	for (size_t i = 0; i < MIN_OF(reason.len, REASON_MAX); i++)
		if (AT(reason, i) != '\r')
			buf_append_char(&text, AT(reason, i) < ' ' ? ' ' : AT(reason, i));
	return op_fail(op, ERR_DENIED, SLICE_FMT, SLICE_ARG(buf_as_slice(&text)));
}

bool sieve_result_stores(const struct sieve_result *result)
{
	for (size_t i = 0; i < result->count; i++)
		if (result->actions[i].kind == SIEVE_STORE)
			return true;
	return false;
}

/* Sets *ret_obstacle to the reason why the action may not reach other domains, or to NULL. */
static struct error *find_obstacle(struct op *op, const struct filing *filing,
	const struct sieve_action *action, const char **ret_obstacle)
{
	const struct delivery_target *user = filing->target;
	struct accounts *accounts = filing->service->accounts;
	bool is_suspended;
	TRY(forwarding_is_suspended(op, accounts, user->account, user->address, &is_suspended));
	*ret_obstacle = is_suspended ? "the user is disabled" : NULL;
	if (is_suspended || action->kind != SIEVE_REDIRECT || !safeguards.withholds_junk)
		return NULL;
	if (!mail_may_be_forwarded(filing->mail->flags))
		*ret_obstacle = "the message is junk, or its author is forged";
	return NULL;
}

/* The targets of a user's forward do not count here, because they are charged when the mail is
 * queued. */
static bool leaves_the_server(const struct delivery_recipient *recipient)
{
	for (size_t i = 0; i < recipient->target_count; i++)
		if (recipient->targets[i].kind == TARGET_OUTSIDE &&
			ID_IS_NIL(recipient->targets[i].account))
			return true;
	return false;
}

static bool leads_to_inner_server(
	struct op *op, const struct filing *filing, const struct delivery_recipient *recipient)
{
	return recipient->target_count == 1 &&
	       delivery_inbound_route(op, filing->service, recipient->targets).len;
}

static struct error *charge(struct op *op, const struct filing *filing,
	const struct sieve_action *action, struct sieve_admission *admission,
	const char **ret_obstacle)
{
	enum sent_kind kind = SENT_FORWARDED;
	struct slice refusal;
	if (action->kind == SIEVE_NOTIFY)
		kind = SENT_NOTIFIED;
	else if (slice_equal(filing->mail->login, filing->target->address))
		kind = SENT_OWN;
	TRY(sent_counter_charge(
		op, filing->service->sent, filing->target->account, kind, 1, &refusal));
	admission->charged[kind] += !refusal.len;
	admission->is_over_limit |= refusal.len > 0;
	*ret_obstacle = refusal.len ? "the user has reached the daily limit" : NULL;
	return NULL;
}

/* Charges the tenant's daily limit if a login of the script's own tenant has submitted the mail. A
 * script could otherwise multiply that mail beyond the limit. */
static struct error *charge_tenant(struct op *op, const struct filing *filing,
	const struct delivery_recipient *recipient, struct sieve_admission *admission,
	const char **ret_obstacle)
{
	struct accounts *accounts = filing->service->accounts;
	struct slice tenant, own, refusal;
	uint64_t outside = 0;
	TRY(tenant_of(op, accounts, filing->mail->login, &tenant));
	TRY(tenant_of(op, accounts, filing->target->address, &own));
	if (!tenant.len || !slice_equal(tenant, own))
		return NULL;

	TRY(tenant_count_outside(op, accounts, tenant, delivery_local_address(recipient),
		recipient->targets, recipient->target_count, &outside));
	TRY(sent_counter_charge_tenant(
		op, filing->service->sent, tenant, outside, &admission->tenant_charge, &refusal));
	admission->is_over_limit |= refusal.len > 0;
	*ret_obstacle = refusal.len ? "the tenant has reached the daily limit" : NULL;
	return NULL;
}

void sieve_sending_refund(
	struct op *op, const struct filing *filing, struct sieve_admission *admission)
{
	sent_counter_refund_tenant(op, filing->service->sent, admission->tenant_charge);
	admission->tenant_charge.recipients = 0;
	for (enum sent_kind kind = 0; kind < SENT_KIND_COUNT; kind++) {
		if (admission->charged[kind])
			sent_counter_refund(op, filing->service->sent, filing->target->account,
				kind, admission->charged[kind]);
		admission->charged[kind] = 0;
	}
}

static struct error *admit_recipients(struct op *op, const struct filing *filing,
	struct sieve_action *action, struct sieve_admission *admission)
{
	const char *for_all;
	TRY(find_obstacle(op, filing, action, &for_all));
	struct error *forged = action->kind != SIEVE_REDIRECT
				       ? NULL
				       : submission_check_edited_author(op,
						 filing->service->accounts, filing->target->account,
						 filing->request.content, action->content);
	if (error_is_temporary(forged))
		return forged;
	if (forged)
		note_skipped(op, filing, forged->message);

	struct slice *left = NULL;
	size_t count = 0;
	for (size_t i = 0; !forged && i < action->recipient_count; i++) {
		struct delivery_recipient recipient = {.address = action->recipients[i]};
		bool is_gone = false, is_foreign;
		TRY(tenants_differ(op, filing->service->accounts, filing->target->address,
			recipient.address, &is_foreign));
		if (!is_foreign)
			TRY(address_is_of_former_user(op, filing->service->accounts,
				recipient.address,
				action->named_us ? action->named_us[i] : UINT64_MAX, &is_gone));
		if (is_gone) {
			note_skipped(op, filing, "the recipient has left");
			continue;
		}
		struct error *err = delivery_resolve(op, filing->service, true, &recipient);
		if (error_is_temporary(err))
			return err;
		const char *obstacle =
			is_foreign || recipient.is_relayed ||
					(!err && leads_to_inner_server(op, filing, &recipient)) ||
					srs_is_address(recipient.address)
				? for_all
				: NULL;
		if (!obstacle && filing->service->sent && leaves_the_server(&recipient))
			TRY(charge(op, filing, action, admission, &obstacle));
		if (!obstacle && filing->service->sent)
			TRY(charge_tenant(op, filing, &recipient, admission, &obstacle));
		if (obstacle)
			note_skipped(op, filing, obstacle);
		else
			*ARENA_PUSH(&op->arena, left, count) = recipient.address;
	}
	admission->is_withheld |= action->kind == SIEVE_REDIRECT && count < action->recipient_count;
	action->recipients = left;
	action->recipient_count = count;
	return NULL;
}

struct error *sieve_sending_admit(struct op *op, const struct filing *filing,
	struct sieve_result *result, struct sieve_admission *admission)
{
	struct sieve_action *left = ARENA_ARRAY(&op->arena, struct sieve_action, result->count + 1);
	size_t count = 0;
	for (size_t i = 0; i < result->count; i++) {
		struct sieve_action action = result->actions[i];
		bool sends = action.kind == SIEVE_REDIRECT || action.kind == SIEVE_NOTIFY;
		if (sends && filing->service->queue)
			TRY(admit_recipients(op, filing, &action, admission));
		if (!sends || action.recipient_count == result->actions[i].recipient_count ||
			action.recipient_count)
			left[count++] = action;
	}
	if (admission->is_withheld && !sieve_result_stores(result))
		left[count++] = (struct sieve_action){.kind = SIEVE_STORE,
			.content = filing->request.content,
			.is_implicit = true};
	result->actions = left;
	result->count = count;
	return NULL;
}

struct error *sieve_sending_plan(struct op *op, const struct filing *filing,
	const struct sieve_result *result, struct buf *list)
{
	struct redirected last = {0};
	for (size_t i = 0; i < result->count; i++) {
		const struct sieve_action *action = &result->actions[i];
		if (action->kind == SIEVE_REDIRECT)
			TRY(plan_redirect(
				op, filing, action, sieve_result_stores(result), &last, list));
		else if (action->kind == SIEVE_REJECT)
			TRY(plan_reject(op, filing, action, list));
		else if (action->kind == SIEVE_VACATION || action->kind == SIEVE_NOTIFY)
			TRY(plan_message(op, filing, action, list));
	}
	return NULL;
}
