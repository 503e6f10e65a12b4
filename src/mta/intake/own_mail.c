/* A notice is mail that the server writes in reaction to other mail, so it could start a loop or go
 * to a forged sender. Each one is therefore checked against RFC 3834 first, is marked as automatic,
 * and has an empty envelope sender. A notice is named by a digest of the original mail's name, the
 * rule, the addressee and usually the text. That name keeps several recipients of one mail from
 * causing the same notice twice. */

#include "mta/intake/own_mail.h"

#include "base/clock.h"
#include "base/digest.h"
#include "base/log.h"
#include "format/address.h"
#include "format/date.h"
#include "format/header.h"
#include "format/mime_field.h"
#include "format/compose.h"
#include "mta/envelope/safeguards.h"
#include "mta/intake/dsn_request.h"
#include "mta/intake/intake.h"
#include "users/directory/tenants/hosted.h"

struct error *own_mail_domain(struct op *op, const struct delivery_service *service,
	struct slice recipient, struct slice sender, struct slice *ret_domain)
{
	struct slice server_name = slice_from_cstr(service->server_name);
	const struct slice names[] = {
		address_domain(recipient), address_domain(sender), server_name};
	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		struct error *err = hosted_domain_of(op, service->accounts, names[i], ret_domain);
		if (err ? err->kind != ERR_INVALID : ret_domain->len)
			return err;
	}
	struct domain_info *domains;
	size_t count;
	TRY(domain_list(op, service->accounts, &(struct list_part){.limit = 1}, &domains, &count));
	*ret_domain = count ? domains->name : server_name;
	return NULL;
}

static struct slice header_of(struct slice message)
{
	return slice_range(message, 0, header_length(message));
}

/* Returns as many whole fields as fit into outbound.max_returned_size. */
static struct slice returned_header(struct slice header)
{
	struct slice rest = header;
	struct header_field field;
	size_t length = 0;
	if (header.len <= safeguards.returned_bytes_max)
		return header;
	while (header_next(&rest, &field) &&
		length + field.raw.len <= safeguards.returned_bytes_max)
		length += field.raw.len;
	return slice_range(header, 0, length);
}

void own_mail_attach(struct buf *out, struct slice message, unsigned flags, bool is_whole)
{
	struct slice header = header_of(message);
	bool is_global = flags & QUEUE_IS_UTF8 && !slice_is_ascii(header);
	struct slice returned = is_whole ? message : returned_header(header);
	buf_printf(out, "Content-Type: %s\r\n%s\r\n",
		is_whole ? (is_global ? "message/global" : "message/rfc822")
			 : (is_global ? "message/global-headers" : "text/rfc822-headers"),
		slice_is_ascii(returned) ? "" : "Content-Transfer-Encoding: 8bit\r\n");
	buf_append(out, returned);
}

/* ---- Notices ---- */

static bool is_suspect(unsigned flags)
{
	return flags & QUEUE_IS_JUNK || !mail_may_be_answered(flags);
}

/* May this notice be sent although the mail is automatic? The operator must learn of held mail even
 * if a program wrote it. A notice to local mailboxes starts no loop, because it keeps its null
 * sender even if a script redirects it. */
static bool may_report_automatic(
	struct op *op, const struct notifier *notifier, const struct rule_notice *notice)
{
	struct delivery_recipient recipient = {.address = notice->to};
	if (notice->is_for_sender || notice->is_for_recipient || !notifier->sender.len)
		return false;
	if (intake_resolve_own(op, notifier->service, &recipient))
		return true; /* sending fails in the same way, and logs the reason */

	for (size_t i = 0; i < recipient.target_count; i++)
		if (recipient.targets[i].kind != TARGET_ACCOUNT)
			return false;
	return true;
}

/* Returns why the notice must not be sent (RFC 3834 2, RFC 5436 2.7), or NULL. Every notice is
 * marked as automatic, so no notice causes another. */
static const char *find_obstacle(struct op *op, const struct notifier *notifier,
	const struct rule_notice *notice, unsigned flags, struct slice parameters)
{
	struct slice header = header_of(notifier->content);
	struct header_field field;
	bool is_bulk = false, is_automatic = false;
	while (header_next(&header, &field)) {
		struct slice word = mime_token(&field.value);
		is_automatic |= slice_equal_nocase(field.name, SLICE("Auto-Submitted")) &&
				!slice_equal_nocase(word, SLICE("no"));
		is_bulk |= slice_equal_nocase(field.name, SLICE("List-Id")) ||
			   (slice_equal_nocase(field.name, SLICE("Precedence")) &&
				   slice_has_word(SLICE("bulk list junk"), word));
	}
	if (is_automatic && !may_report_automatic(op, notifier, notice))
		return "the mail is automatic";
	if (notice->leaves && is_suspect(flags))
		return "the mail is junk, and the recipient is on another server";
	if (!notice->is_for_sender)
		return NULL;
	if (!notifier->sender.len || is_bulk)
		return "the mail is a report, or comes from a list";
	if (is_suspect(flags))
		return "the mail is junk, or its sender is forged";
	return slice_equal_nocase(smtp_parameter_value(parameters, SLICE("NOTIFY")), SLICE("NEVER"))
		       ? "the recipient has NOTIFY=NEVER"
		       : NULL;
}

static void put_header(struct buf *out, const struct notifier *notifier,
	const struct rule_notice *notice, struct slice from, const char *id)
{
	struct header_field field;
	compose_mailbox(out, "From", (struct mailbox){.address = from});
	compose_mailbox(out, "To", (struct mailbox){.address = notice->to});
	compose_field(out, SLICE("Subject"), notice->subject);
	buf_printf(out, "Message-ID: <%s@%s>\r\nDate: ", id, notifier->service->server_name);
	date_print_rfc5322(
		out, (struct date){.seconds = (int64_t)(clock_realtime_us() / US_PER_S)});
	buf_printf(out, "\r\nAuto-Submitted: %s\r\nX-Auto-Response-Suppress: All\r\n",
		notice->is_for_sender ? "auto-replied" : "auto-generated");
	struct slice original =
		header_find(header_of(notifier->content), SLICE("Message-ID"), &field)
			? message_id_next(&field.value)
			: SLICE_NONE;
	if (original.len) {
		compose_words(out, SLICE("In-Reply-To"), &original, 1);
		compose_words(out, SLICE("References"), &original, 1);
	}
	buf_append(out, SLICE("MIME-Version: 1.0\r\n"));
}

/* The boundary is random, so the attached message's author cannot have guessed it. */
static void put_parts(struct buf *out, const struct notifier *notifier,
	const struct rule_notice *notice, unsigned flags, const char *boundary)
{
	struct buf message = buf_in(out->arena);
	bool is_whole =
		notice->attachment == ATTACH_MESSAGE &&
		!(flags & (QUEUE_IS_BINARY | QUEUE_REQUIRES_TLS)) &&
		(!notice->is_for_sender || notifier->content.len <= safeguards.returned_bytes_max);
	struct slice content = is_whole ? notifier->content : header_of(notifier->content);
	buf_reserve(&message, notifier->received_by_us.len + content.len);
	buf_append(&message, notifier->received_by_us);
	buf_append(&message, content);
	buf_printf(out, "Content-Type: multipart/mixed; boundary=\"%s\"\r\n%s\r\n--%s\r\n",
		boundary,
		slice_is_ascii(buf_as_slice(&message)) ? "" : "Content-Transfer-Encoding: 8bit\r\n",
		boundary);
	compose_text(out, "text/plain", notice->text);
	buf_printf(out, "\r\n--%s\r\n", boundary);
	buf_reserve(out, message.len + KIB(1));
	own_mail_attach(out, buf_as_slice(&message), flags, is_whole);
	buf_printf(out, "\r\n--%s--\r\n", boundary);
}

static struct error *send_notice(struct op *op, const struct notifier *notifier,
	const struct rule_notice *given, unsigned flags, struct slice name)
{
	struct arena *arena = &op->arena;
	struct rule_notice notice = *given;
	struct slice domain;
	TRY(own_mail_domain(op, notifier->service, notice.about, notifier->sender, &domain));
	struct slice postmaster = slice_printf(arena, "postmaster@" SLICE_FMT, SLICE_ARG(domain));
	struct slice from = notice.from.len ? notice.from : postmaster;
	struct delivery_recipient recipient = {.address = notice.to};
	TRY(intake_resolve_own(op, notifier->service, &recipient));
	if (slice_equal(notice.to, SLICE("postmaster")))
		notice.to = postmaster;
	const char *id = uuid_text(arena, uuid_random());
	struct buf out = buf_in(arena);
	put_header(&out, notifier, &notice, from, id);
	if (notice.attachment == ATTACH_NOTHING)
		compose_text(&out, "text/plain", notice.text);
	else
		put_parts(&out, notifier, &notice, flags, id);
	bool is_ascii = slice_is_ascii(from) && slice_is_ascii(notice.to);
	/* The notice may quote the mail, so it is marked as junk too. A Sieve redirect that would
	 * withhold the mail then withholds the notice. */
	bool is_junk = notice.is_for_recipient && is_suspect(flags);
	struct delivery_mail mail = {.content = buf_as_slice(&out),
		.flags = QUEUE_MAY_SIGN | (is_ascii ? 0 : QUEUE_IS_UTF8) |
			 (flags & QUEUE_REQUIRES_TLS) | (is_junk ? QUEUE_IS_JUNK : 0),
		.name = name,
		.cause = notifier->id};
	const struct intake_request request = {
		.mail = &mail, .recipients = &recipient, .recipient_count = 1, .must_report = true};
	return intake_own(op, notifier->service, &request);
}

/* Names a notice. The sender gets one notice from each rule, so that a mail with many recipients
 * does not cause many notices. */
static struct slice name_of(
	struct arena *arena, const struct notifier *notifier, const struct rule_notice *notice)
{
	uint8_t *digest = arena_alloc(arena, SHA256_SIZE);
	struct arena_mark mark = arena_mark(arena);
	struct buf name = buf_in(arena);
	buf_slice(&name, notifier->name);
	buf_slice(&name, slice_from_cstr(notice->rule));
	buf_slice(&name, notice->to);
	if (!notice->is_for_sender || notifier->is_about_results) {
		buf_slice(&name, notice->subject);
		buf_slice(&name, notice->text);
	}
	sha256_of(buf_as_slice(&name), digest);
	arena_release(arena, mark);
	return slice_of(digest, SHA256_SIZE);
}

static bool was_sent(const struct notifier *notifier, struct slice name)
{
	for (size_t i = 0; i < notifier->sent_count; i++)
		if (slice_equal(notifier->sent[i], name))
			return true;
	return false;
}

/* A recipient must not get in a notice what the rules have taken out of the mail. */
static struct rule_notice without_removed_parts(
	struct rule_notice notice, const struct edits *edits)
{
	for (size_t i = 0; notice.is_for_recipient && i < edits->count; i++)
		if (edits->items[i].kind == EDIT_STRIP || edits->items[i].kind == EDIT_REPLACE_PART)
			notice.attachment = MIN_OF(notice.attachment, ATTACH_HEADER);
	return notice;
}

void notifier_send(struct op *op, struct notifier *notifier, const struct rule_decision *decision,
	unsigned flags, struct slice parameters)
{
	for (const struct rule_notice *notice = decision->notices; notice; notice = notice->next) {
		struct slice name = name_of(&op->arena, notifier, notice);
		if (was_sent(notifier, name))
			continue;
		const char *obstacle = find_obstacle(op, notifier, notice, flags, parameters);
		if (obstacle) {
			log_info(op, "rule-notice-withheld", FIELD_TEXT("rule", notice->rule),
				FIELD_SLICE("to", notice->to), FIELD_TEXT("reason", obstacle));
			continue;
		}
		*ARENA_PUSH(&op->arena, notifier->sent, notifier->sent_count) = name;
		struct arena_mark mark = arena_mark(&op->arena);
		const struct rule_notice limited = without_removed_parts(*notice, &decision->edits);
		struct error *err =
			op_release(op, mark, send_notice(op, notifier, &limited, flags, name));
		if (err)
			log_warn(op, "rule-notice-lost", FIELD_TEXT("rule", notice->rule),
				FIELD_SLICE("to", notice->to), FIELD_ERROR(op, err));
	}
}
