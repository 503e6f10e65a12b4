/* reject and ereject (RFC 5429), with the disposition notification (RFC 8098) that is sent when
 * the message cannot be refused in the SMTP session. */

#include "base/digest.h"
#include "format/header.h"
#include "format/compose.h"
#include "format/sieve/run.h"

#define RETURNED_HEADER_MAX KIB(64)

static void put_explanation(struct run *run, struct buf *out, struct slice reason)
{
	struct buf text = buf_in(&run->scratch);
	buf_append(&text, SLICE("Your message to <"));
	buf_append(&text, run->input->recipient);
	buf_append(&text, SLICE("> was rejected by the recipient's mail filter:\r\n\r\n"));
	buf_append(&text, reason);
	compose_text(out, "text/plain", buf_as_slice(&text));
}

static void put_disposition(struct run *run, struct buf *out)
{
	const struct sieve_input *input = run->input;
	buf_printf(out,
		"Content-Type: message/disposition-notification\r\n\r\n"
		"Reporting-UA: " SLICE_FMT "; Holdfast\r\n",
		SLICE_ARG(input->server_name));
	struct buf recipient = buf_in(&run->scratch);
	buf_append(&recipient, SLICE("rfc822; "));
	buf_append(&recipient, input->recipient);
	compose_field(out, SLICE("Final-Recipient"), buf_as_slice(&recipient));
	const struct view_field *field = run_find_field(run, SLICE("Message-ID"), NULL);
	struct slice rest = field ? field->value : SLICE_NONE;
	struct slice id = message_id_next(&rest);
	if (id.len)
		buf_printf(out, "Original-Message-ID: " SLICE_FMT "\r\n", SLICE_ARG(id));
	buf_append(out, SLICE("Disposition: automatic-action/MDN-sent-automatically; deleted\r\n"));
}

static void compose_notification(struct run *run, struct sieve_action *action)
{
	const struct sieve_input *input = run->input;
	/* Send the notification from the user's domain, because that has a DKIM key. */
	struct slice domain = slice_from(input->user, slice_find_char(input->user, '@') + 1);
	const char *daemon = arena_printf(&run->scratch, "MAILER-DAEMON@" SLICE_FMT,
		SLICE_ARG(domain.len ? domain : input->server_name));
	struct buf out = outgoing_begin(run,
		(struct mailbox){SLICE("Mail Delivery System"), slice_from_cstr(daemon)},
		"auto-replied (rejected)");
	compose_mailbox(&out, "To", (struct mailbox){.address = input->sender});
	struct buf subject = buf_in(&run->scratch);
	buf_append(&subject, SLICE("Rejected: "));
	buf_append(&subject, outgoing_subject(run));
	compose_field(&out, SLICE("Subject"), buf_as_slice(&subject));
	outgoing_refer(run, &out);

	/* The boundary is a digest of the parts, so they cannot contain it. */
	struct slice header = slice_range(
		input->content, 0, MIN_OF(header_length(input->content), RETURNED_HEADER_MAX));
	const struct slice parts[] = {action->reason, header, input->recipient};
	char boundary[SHA256_HEX_SIZE + 1];
	sha256_hex(
		(const uint8_t *)action_key(&run->scratch, parts, ARRAY_SIZE(parts)).ptr, boundary);
	boundary[40] = '\0';
	buf_printf(&out,
		"Content-Type: multipart/report; report-type=disposition-notification;\r\n"
		" boundary=\"%s\"\r\n\r\n--%s\r\n",
		boundary, boundary);
	put_explanation(run, &out, action->reason);
	buf_printf(&out, "\r\n--%s\r\n", boundary);
	put_disposition(run, &out);
	buf_printf(&out, "\r\n--%s\r\n", boundary);
	compose_text(&out, "text/rfc822-headers", header);
	buf_printf(&out, "\r\n--%s--\r\n", boundary);
	outgoing_end(run, action, &out);
}

/* Returns the name of an earlier command that rules out a reject (RFC 5429 2.4), or NULL. An
 * earlier script's redirect does not count: it may have sent a copy to an archive. */
static const char *conflicting_command(struct run *run)
{
	if (action_find(run, SIEVE_REJECT, 0))
		return "another reject";
	if (run->script.is_keep_explicit)
		return "keep";
	if (action_find(run, SIEVE_STORE, 0))
		return "fileinto";
	if (action_find(run, SIEVE_REDIRECT, run->script.first_action))
		return "redirect";
	return run->script.has_vacation ? "vacation" : NULL;
}

void do_reject(struct run *run, const struct node *node)
{
	struct slice reason = run_string(run, node->at[0]);
	const char *other = conflicting_command(run);
	if (other)
		run_fail(run, "reject cannot be combined with %s", other);
	if (!run_use_memory(run, reason.len))
		return;
	run->script.is_keep_cancelled = run->script.has_reject = true;
	struct sieve_action *action = action_add(run, SIEVE_REJECT);
	action->reason = arena_dup(run->arena, reason);
	action->is_ereject = node->kind == DO_EREJECT;
	if (!address_is_valid(run->input->sender))
		return;
	action_add_recipient(run, action, run->input->sender);
	compose_notification(run, action);
}
