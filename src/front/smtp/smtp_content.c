/* Checks a message and adds to it, before it is delivered or queued. */

#include "users/directory/tenants/hosted.h"
#include "mta/intake/admission.h"
#include "mta/intake/submission_checks.h"
#include "front/smtp/smtp_private.h"
#include "mta/mailauth/inbound.h"
#include "users/directory/tenants/tenants.h"

static struct slice joined(struct arena *arena, struct slice first, struct slice second)
{
	struct buf out = buf_in(arena);
	buf_append(&out, first);
	buf_append(&out, second);
	return buf_as_slice(&out);
}

/* Marks mail whose local author is not authenticated. That applies also without a DMARC record and
 * after a failed lookup, because the next server may find a record. */
static struct error *mark_forged_author(struct op *op, struct accounts *accounts,
	const struct auth_results *results, struct delivery_mail *mail)
{
	for (size_t i = 0; i < results->dmarc_count; i++) {
		const struct dmarc_result *dmarc = &results->dmarc[i];
		struct slice hosted = SLICE_NONE;
		if (dmarc->domain.len && dmarc->alignment != AUTH_PASS && !dmarc->is_overridden)
			TRY(hosted_domain_of(op, accounts, dmarc->domain, &hosted));
		bool is_elsewhere;
		TRY(domain_is_elsewhere(op, accounts, hosted, &is_elsewhere));
		mail->has_unproven_author |= hosted.len != 0;
		if (hosted.len && !is_elsewhere)
			mail->flags |= QUEUE_HAS_FORGED_AUTHOR;
	}
	return NULL;
}

static struct error *check_as_mx(struct op *op, struct smtp *smtp, const struct rule_client *client,
	struct delivery_mail *mail, const char **ret_refusal)
{
	struct inbound_verdict verdict;
	const struct inbound_mail inbound = {.resolver = smtp->service->resolver,
		.server_name = slice_from_cstr(session_server_name()),
		.client_address = client->address,
		.helo = client->helo,
		.sender = mail->sender,
		.content = mail->content,
		.is_local_domain = domain_is_hosted_here,
		.context = smtp->service->delivery.accounts};
	struct error *err = inbound_check(op, &inbound, &verdict);
	if (!err)
		err = mark_forged_author(op, inbound.context, &verdict.results, mail);
	if (err)
		return op_fail(op, ERR_UNAVAILABLE, "authenticate the sender: %s",
			error_chain(&op->arena, err));
	if (verdict.action == INBOUND_REFUSE)
		*ret_refusal = arena_cstr(&op->arena, verdict.reply);
	if (verdict.action == INBOUND_JUNK)
		mail->flags |= QUEUE_IS_JUNK;
	if (verdict.is_sender_forged)
		mail->flags |= QUEUE_HAS_FORGED_SENDER;
	smtp->envelope->auth = memcpy(ARENA_NEW(&op->arena, struct auth_results), &verdict.results,
		sizeof(verdict.results));
	mail->content = verdict.content;
	mail->received_by_us = joined(&op->arena, verdict.field, mail->received_by_us);
	return NULL;
}

struct error *smtp_prepare_mail(struct op *op, struct smtp *smtp, const struct rule_client *client,
	struct slice content, struct delivery_mail *ret_mail, const char **ret_refusal)
{
	const struct envelope *envelope = smtp->envelope;
	bool is_trusted = client->is_trusted;
	*ret_refusal = admission_content_refusal(content);
	if (*ret_refusal)
		return NULL;
	*ret_mail = (struct delivery_mail){.sender = envelope->sender,
		.sender_parameters = envelope->sender_parameters,
		.received_by_us = smtp_received(op, smtp),
		.content = content,
		.protocol = session_protocol(smtp->session)->name,
		.peer = session_peer(smtp->session),
		.flags = mail_parameters_flags(&envelope->given),
		/* Strangers may lower their mail's priority, but not raise it (RFC 6710 4.1). */
		.priority =
			is_trusted ? envelope->given.priority : MIN_OF(envelope->given.priority, 0),
		.release_us = envelope->given.release_us};
	if (mailauth_config.mx_checks && smtp->kind == SMTP_MX && !is_trusted)
		return check_as_mx(op, smtp, client, ret_mail, ret_refusal);
	if (smtp->kind == SMTP_SUBMISSION || (is_trusted && smtp_sends(smtp)))
		TRY(submission_prepare(op, &smtp->service->delivery, smtp->account,
			smtp->kind == SMTP_SUBMISSION, ret_mail));
	if (mailauth_config.mx_checks && smtp->kind == SMTP_SUBMISSION)
		ret_mail->content = auth_results_remove(
			op, slice_from_cstr(session_server_name()), ret_mail->content);
	return NULL;
}
