/* Adds the refusals that come before intake to the mail log. */

#include "users/activity/mail_log.h"
#include "front/smtp/smtp_private.h"
#include "base/clock.h"
#include "users/directory/tenants/tenants.h"

/* The lookup of a tenant has a short deadline, because the store may have caused the refusal, and
 * the client must not wait for it twice. */
#define LOOKUP_NS (200 * NS_PER_MS)

/* Returns the address's tenant, or nil, which leaves the entry to the operator. It is nil if the
 * store does not answer in time, and for a recipient whose domain is hosted elsewhere, because that
 * mail may have been meant for the real server. */
static struct uuid tenant_id_of(
	struct op *op, const struct smtp *smtp, struct slice address, bool is_recipient)
{
	struct accounts *accounts = smtp->service->delivery.accounts;
	struct tenant_ref ref;
	bool is_elsewhere = false;
	const uint64_t deadline_ns = op->deadline_ns;
	op->deadline_ns = clock_monotonic_ns() + LOOKUP_NS;
	struct error *err = tenant_ref_of(op, accounts, address, &ref);
	if (!err && is_recipient && !uuid_is_nil(ref.id))
		err = domain_is_elsewhere(op, accounts, address, &is_elsewhere);
	op->deadline_ns = deadline_ns;
	return err || is_elsewhere ? (struct uuid){0} : ref.id;
}

bool smtp_log_has_to_wait(struct op *op, const struct smtp *smtp, struct slice recipient)
{
	if (!op->may_not_wait || !mail_log_is_on())
		return false;
	tenant_id_of(op, smtp, slice_from_cstr(smtp->login), false);
	tenant_id_of(op, smtp, recipient, true);
	return op->has_to_wait;
}

static struct slice last_reply(const struct smtp *smtp)
{
	struct slice output = slice_trim(buf_as_slice(session_output(smtp->session)));
	const char *end = output.len ? memrchr(output.ptr, '\n', output.len) : NULL;
	return end ? slice_from(output, (size_t)(end - output.ptr) + 1) : output;
}

void smtp_log_refusal(
	struct op *op, struct smtp *smtp, struct slice recipient, struct slice content)
{
	const struct envelope *envelope = smtp->envelope;
	struct slice reply = last_reply(smtp);
	const char *rule = smtp->refusing_rule;
	smtp->refusing_rule = NULL;
	if (!mail_log_is_on() || !reply.len || AT(reply, 0) < '4')
		return;
	struct mail_event event = {.outcome = AT(reply, 0) == '4' ? MAIL_DEFERRED : MAIL_REFUSED,
		.mail = op->id,
		.sender = envelope ? envelope->sender : SLICE_NONE,
		.client = slice_from_cstr(session_peer(smtp->session)),
		.user = slice_from_cstr(smtp->login),
		.reason = reply};
	if (envelope && envelope->gateway_client.len)
		event.client = envelope->gateway_client;
	if (rule)
		event.place = mail_log_name_rule(&op->arena, rule, smtp->drop_list_owner);
	/* Count a full mailbox only at RCPT. After DATA, the delivery has counted it. */
	if (recipient.len && slice_starts_with(reply, SLICE("552 5.2.2")))
		mail_log_count_full(&op->arena);
	size_t count = recipient.len || !envelope ? 0 : envelope->recipient_count;
	if (content.len)
		mail_event_describe(&op->arena, content, &event);
	event.tenants.user = tenant_id_of(op, smtp, event.user, false);
	for (size_t i = 0; i < MAX_OF(count, (size_t)1); i++) {
		event.recipient = event.target =
			count ? envelope->recipients[i].address : recipient;
		event.tenants.recipient = event.tenants.target =
			tenant_id_of(op, smtp, event.recipient, true);
		mail_log_add(&op->arena, event);
	}
}
