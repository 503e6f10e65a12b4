/* Adds the refusals that come before intake to the mail log. */

#include "users/activity/mail_log.h"
#include "front/smtp/smtp_private.h"

static struct slice last_reply(const struct smtp *smtp)
{
	struct slice output = slice_trim(buf_as_slice(session_output(smtp->session)));
	const char *end = output.len ? memrchr(output.ptr, '\n', output.len) : NULL;
	return end ? slice_from(output, (size_t)(end - output.ptr) + 1) : output;
}

void smtp_log_refusal(
	struct op *op, const struct smtp *smtp, struct slice recipient, struct slice content)
{
	const struct envelope *envelope = smtp->envelope;
	struct slice reply = last_reply(smtp);
	if (!mail_log_is_on() || !reply.len || AT(reply, 0) < '4')
		return;
	struct mail_event event = {.outcome = AT(reply, 0) == '4' ? MAIL_DEFERRED : MAIL_REFUSED,
		.mail = op->id,
		.sender = envelope ? envelope->sender : SLICE_NONE,
		.client = slice_from_cstr(session_peer(smtp->session)),
		.user = slice_from_cstr(smtp->login),
		.reason = reply};
	size_t count = recipient.len || !envelope ? 0 : envelope->recipient_count;
	if (content.len)
		mail_event_describe(&op->arena, content, &event);
	for (size_t i = 0; i < MAX_OF(count, (size_t)1); i++) {
		event.recipient = event.target =
			count ? envelope->recipients[i].address : recipient;
		mail_log_add(&op->arena, event);
	}
}
