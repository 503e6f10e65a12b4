/* A report is a multipart/report with a text for people, the status fields for programs, and the
 * original message or its header. The body is returned only for a failure. Addresses and replies
 * come from other people and servers, so their control characters are replaced, and they cannot add
 * a line or a field. If one of the reported addresses is not ASCII, the whole report takes the
 * UTF-8 form of RFC 6533. */

#include "mta/dispatch/dsn.h"

#include "base/clock.h"
#include "base/hex.h"
#include "format/address.h"
#include "mta/envelope/safeguards.h"
#include "mta/intake/dsn_request.h"
#include "format/text/charset.h"
#include "format/date.h"
#include "format/header.h"
#include "format/compose.h"
#include "format/text/encoded_word.h"
#include "mail/texts/texts.h"
#include "mta/intake/own_mail.h"
#include "mta/transport/names.h"

/* A report returns a message above this size only if the sender has asked for that, and never one
 * above outbound.max_returned_size. */
#define RETURNED_DEFAULT_MAX KIB(100)
#define LINE_WIDTH 76
#define LINE_MAX_BYTES 900
#define DOUBT_LINE "    An earlier attempt was not confirmed, and may have arrived.\r\n"

struct report {
	struct arena *arena;
	const struct queue_item *item;
	const char *server_name;
	bool is_utf8; /* an address in the report is not ASCII */
	bool has_failure, has_delay;
	struct site_text own[QUEUE_DELETED]; /* the site's wording for each queue state */
	struct buf out;
};

#define EACH_REPORTED(report, recipient)                                                  \
	for (const struct queue_recipient *recipient = (report)->item->recipients;        \
		recipient < (report)->item->recipients + (report)->item->recipient_count; \
		recipient++)                                                              \
		if (recipient->owes_report)

/* Replaces control characters, so that text from outside cannot end a line or a field. */
static struct slice printable(const struct report *report, struct slice text)
{
	bool keeps_utf8 = report->is_utf8 && utf8_is_valid(text);
	char *copy = arena_cstr(report->arena, text);
	for (size_t i = 0; i < text.len; i++) {
		unsigned char c = (unsigned char)copy[i];
		if (c < ' ' || c == 0x7f || (c > 0x7f && !keeps_utf8))
			copy[i] = '?';
	}
	return slice_of(copy, text.len);
}

/* Breaks lines at spaces, and starts each further line with `indent`. */
static void put_wrapped(
	struct report *report, const char *start, struct slice text, const char *indent)
{
	struct slice rest = printable(report, slice_range(text, 0, LINE_MAX_BYTES)), word;
	size_t column = strlen(start);
	bool is_first = true;
	buf_append(&report->out, slice_from_cstr(start));
	while (slice_split(&rest, ' ', &word)) {
		if (!word.len)
			continue;
		if (!is_first && column + 1 + word.len > LINE_WIDTH) {
			buf_printf(&report->out, "\r\n%s", indent);
			column = strlen(indent);
		} else if (!is_first) {
			buf_append_char(&report->out, ' ');
			column++;
		}
		buf_append(&report->out, word);
		column += word.len;
		is_first = false;
	}
	buf_append(&report->out, SLICE("\r\n"));
}

static void put_date(struct report *report, const char *start, uint64_t us, const char *end)
{
	buf_append(&report->out, slice_from_cstr(start));
	date_print_rfc5322(&report->out, (struct date){.seconds = (int64_t)(us / US_PER_S)});
	buf_printf(&report->out, "%s\r\n", end);
}

static uint64_t expiry_us(const struct queue_envelope *envelope)
{
	return MAX_OF(envelope->accepted_us, envelope->release_us) +
	       queue_config.lifetime_ms * 1000;
}

/* The sender must not learn which mailboxes a local address leads to. */
static struct slice shown_address(const struct queue_recipient *recipient)
{
	return uuid_is_nil(recipient->account) ? recipient->address : recipient->original;
}

/* ---- The part for people ---- */

static const char *explanation(const struct queue_recipient *recipient)
{
	static const struct {
		const char *status, *text;
	} known[] = {{"4.4.7", "Delivery failed until the message expired."},
		{"5.1.1", "The address does not exist. Check its spelling."},
		{"5.1.2", "The address's domain does not exist. Check its spelling."},
		{"5.1.10", "The address's domain does not accept mail."},
		{"5.2.2", "A mailbox is full."}, {"5.3.4", "The message is too large."}};
	if (recipient->state == QUEUE_DELIVERED)
		return uuid_is_nil(recipient->account)
			       ? "The next server has accepted it, and sends no further notice."
			       : "It is in the recipient's mailbox.";
	for (size_t i = 0; i < ARRAY_SIZE(known); i++)
		if (slice_equal(recipient->status, slice_from_cstr(known[i].status)))
			return known[i].text;
	return NULL;
}

static void put_recipient_text(struct report *report, const struct queue_recipient *recipient)
{
	struct buf *out = &report->out;
	struct slice address = shown_address(recipient);
	const char *text = explanation(recipient);
	buf_printf(out, "\r\n<" SLICE_FMT ">", SLICE_ARG(printable(report, address)));
	if (!slice_equal_nocase(address, recipient->original))
		buf_printf(out, " (forwarded from <" SLICE_FMT ">)",
			SLICE_ARG(printable(report, recipient->original)));
	buf_append(out, SLICE("\r\n"));
	if (text)
		buf_printf(out, "    %s\r\n", text);
	if (recipient->is_peer_reply)
		put_wrapped(report, "    ",
			slice_printf(report->arena, SLICE_FMT " replied: " SLICE_FMT,
				SLICE_ARG(recipient->peer), SLICE_ARG(recipient->reply)),
			"    ");
	else if (recipient->state != QUEUE_DELIVERED)
		put_wrapped(report, "    ", recipient->reply, "    ");
	if (recipient->doubt && recipient->state != QUEUE_DELIVERED)
		buf_printf(out, DOUBT_LINE);
}

static void put_section(struct report *report, enum queue_state state, const char *heading)
{
	bool is_first = true;
	EACH_REPORTED(report, recipient)
	{
		if (recipient->state != state)
			continue;
		if (is_first)
			buf_printf(&report->out, "\r\n%s\r\n", heading);
		if (is_first && state == QUEUE_PENDING)
			put_date(report, "The server keeps trying until ",
				expiry_us(&report->item->envelope), ".");
		is_first = false;
		put_recipient_text(report, recipient);
	}
}

static void put_built_in_section(struct report *report, enum queue_state state)
{
	static const char *const headings[] = {[QUEUE_FAILED] =
						       "Your message could not be delivered to "
						       "these recipients, and will not be\r\n"
						       "tried again.",
		[QUEUE_PENDING] = "Your message has not yet reached these recipients. You do not "
				  "need to send\r\n"
				  "it again.",
		[QUEUE_DELIVERED] = "Your message was delivered for these recipients."};
	put_section(report, state, headings[state]);
}

/* Lists the recipients in `state` for a template. The list has no English text, except for a
 * warning that the mail may have arrived. */
static struct slice details_of(const struct report *report, enum queue_state state)
{
	struct report part = *report;
	part.out = buf_in(report->arena);
	EACH_REPORTED(report, recipient)
	{
		if (recipient->state != state)
			continue;
		struct slice address = shown_address(recipient);
		buf_printf(&part.out, "<" SLICE_FMT ">", SLICE_ARG(printable(report, address)));
		if (!slice_equal_nocase(address, recipient->original))
			buf_printf(&part.out, " (<" SLICE_FMT ">)",
				SLICE_ARG(printable(report, recipient->original)));
		buf_append(&part.out, SLICE("\r\n"));
		if (recipient->is_peer_reply)
			put_wrapped(&part, "    ", recipient->peer, "    ");
		put_wrapped(&part, "    ", recipient->reply, "    ");
		if (recipient->doubt)
			buf_printf(&part.out, DOUBT_LINE);
	}
	return slice_trim(buf_as_slice(&part.out));
}

/* Returns the site's wording, or an empty text if no recipient is in `state`. The sender reads the
 * report, so the template of the sender's domain is preferred. */
static struct site_text own_wording(const struct report *report, enum queue_state state,
	struct slice message, struct slice domain)
{
	const struct queue_envelope *envelope = &report->item->envelope;
	const struct slice domains[] = {address_domain(envelope->sender), domain};
	const struct queue_recipient *first = NULL;
	struct buf until = buf_in(report->arena);
	struct header_field field;
	EACH_REPORTED(report, recipient)
	{
		if (!first && recipient->state == state)
			first = recipient;
	}
	if (!first)
		return (struct site_text){0};
	date_print_rfc5322(
		&until, (struct date){.seconds = (int64_t)(expiry_us(envelope) / US_PER_S)});
	struct template_value values[REPORT_VARIABLE_COUNT] = {[REPORT_SENDER] = {envelope->sender},
		[REPORT_RECIPIENT] = {first->original},
		[REPORT_DETAILS] = {details_of(report, state), .is_trusted = true},
		[REPORT_UNTIL] = {buf_as_slice(&until)},
		[REPORT_SERVER] = {slice_from_cstr(report->server_name)},
		[REPORT_ID] = {slice_from_cstr(uuid_text(report->arena, report->item->id))}};
	if (header_find(slice_range(message, 0, header_length(message)), SLICE("Subject"), &field))
		values[REPORT_SUBJECT].text = slice_trim(
			encoded_words_decode(report->arena, slice_range(field.value, 0, KIB(8))));
	return site_text_make(report->arena, state == QUEUE_FAILED ? TEXT_BOUNCE : TEXT_DELAY,
		domains, ARRAY_SIZE(domains), values);
}

/* A report on several states has a section for each, with or without a template. */
static void put_own_text(struct report *report)
{
	static const enum queue_state states[] = {QUEUE_FAILED, QUEUE_PENDING, QUEUE_DELIVERED};
	struct report part = *report;
	part.out = buf_in(report->arena);
	for (size_t i = 0; i < ARRAY_SIZE(states); i++) {
		struct slice text = report->own[states[i]].text;
		if (!text.len) {
			put_built_in_section(&part, states[i]);
			continue;
		}
		buf_printf(&part.out, "%s" SLICE_FMT "%s", part.out.len ? "\n" : "",
			SLICE_ARG(text), slice_ends_with(text, SLICE("\n")) ? "" : "\n");
	}
	compose_text(&report->out, "text/plain", buf_as_slice(&part.out));
}

static void put_text(struct report *report)
{
	if (report->own[QUEUE_FAILED].text.len || report->own[QUEUE_PENDING].text.len) {
		put_own_text(report);
		return;
	}
	buf_printf(&report->out,
		"Content-Type: text/plain; charset=utf-8\r\n%s\r\n"
		"This is the mail server %s.\r\n",
		report->is_utf8 ? "Content-Transfer-Encoding: 8bit\r\n" : "", report->server_name);
	put_built_in_section(report, QUEUE_FAILED);
	put_built_in_section(report, QUEUE_PENDING);
	put_built_in_section(report, QUEUE_DELIVERED);
	buf_printf(&report->out,
		"\r\nIf you ask your administrator for help, quote this id:\r\n%s\r\n",
		uuid_text(report->arena, report->item->id));
}

/* ---- The part for programs ---- */

static void put_address(struct report *report, const char *name, struct slice address)
{
	buf_printf(&report->out, "%s: %s; " SLICE_FMT "\r\n", name,
		slice_is_ascii(address) ? "rfc822" : "utf-8",
		SLICE_ARG(printable(report, address)));
}

static const char *action_of(const struct queue_recipient *recipient)
{
	if (recipient->state == QUEUE_DELIVERED)
		return uuid_is_nil(recipient->account) ? "relayed" : "delivered";
	return recipient->state == QUEUE_FAILED ? "failed" : "delayed";
}

static void put_recipient_status(struct report *report, const struct queue_recipient *recipient)
{
	struct buf *out = &report->out;
	struct slice orcpt = smtp_parameter_value(recipient->parameters, SLICE("ORCPT"));
	buf_append(out, SLICE("\r\n"));
	if (orcpt.len)
		put_wrapped(
			report, "Original-Recipient: ", xtext_decode(report->arena, orcpt), " ");
	else if (!slice_equal(shown_address(recipient), recipient->original))
		put_address(report, "Original-Recipient", recipient->original);
	put_address(report, "Final-Recipient", shown_address(recipient));
	buf_printf(out, "Action: %s\r\n", action_of(recipient));
	put_wrapped(report, "Status: ", recipient->status, " ");
	size_t host_length = slice_find_char(recipient->peer, '[');
	if (host_length)
		put_wrapped(report, "Remote-MTA: dns; ",
			slice_range(recipient->peer, 0, host_length), " ");
	if (recipient->reply.len)
		put_wrapped(report,
			recipient->is_peer_reply ? "Diagnostic-Code: smtp; "
						 : "Diagnostic-Code: X-Holdfast; ",
			recipient->reply, " ");
	if (recipient->state == QUEUE_PENDING)
		put_date(report, "Will-Retry-Until: ", expiry_us(&report->item->envelope), "");
}

static void put_status(struct report *report)
{
	const struct queue_envelope *envelope = &report->item->envelope;
	struct slice envid = smtp_parameter_value(envelope->parameters, SLICE("ENVID"));
	struct slice until = smtp_parameter_value(envelope->parameters, SLICE("HOLDUNTIL"));
	struct slice delay = smtp_parameter_value(envelope->parameters, SLICE("HOLDFOR"));
	buf_printf(&report->out, "Content-Type: %s\r\n\r\n",
		report->is_utf8
			? "message/global-delivery-status\r\nContent-Transfer-Encoding: 8bit"
			: "message/delivery-status");
	if (envid.len)
		put_wrapped(
			report, "Original-Envelope-Id: ", xtext_decode(report->arena, envid), " ");
	buf_printf(&report->out, "Reporting-MTA: dns; %s\r\n", report->server_name);
	put_date(report, "Arrival-Date: ", envelope->accepted_us, "");
	if (until.len || delay.len)
		put_wrapped(report,
			until.len ? "Future-Release-Request: until;"
				  : "Future-Release-Request: for;",
			until.len ? until : delay, " ");
	EACH_REPORTED(report, recipient)
	{
		put_recipient_status(report, recipient);
	}
}

/* ---- The returned message ---- */

static bool returns_body(const struct report *report, struct slice message)
{
	const struct queue_envelope *envelope = &report->item->envelope;
	struct slice ret = smtp_parameter_value(envelope->parameters, SLICE("RET"));
	if (!report->has_failure || envelope->flags & (QUEUE_IS_BINARY | QUEUE_REQUIRES_TLS))
		return false;
	if (message.len > safeguards.returned_bytes_max)
		return false;
	return ret.len ? slice_equal_nocase(ret, SLICE("FULL"))
		       : message.len <= RETURNED_DEFAULT_MAX;
}

static void put_header(
	struct report *report, struct slice message, struct slice domain, const char *id)
{
	struct header_field field;
	const char *subject = report->has_failure ? "Undelivered mail returned to sender"
			      : report->has_delay ? "Delayed mail (still being retried)"
						  : "Successful mail delivery report";
	buf_printf(&report->out,
		"From: Mail Delivery System <MAILER-DAEMON@" SLICE_FMT ">\r\n"
		"To: <" SLICE_FMT ">\r\n",
		SLICE_ARG(printable(report, domain)),
		SLICE_ARG(printable(report, report->item->envelope.sender)));
	struct slice own = report->own[report->has_failure ? QUEUE_FAILED : QUEUE_PENDING].subject;
	compose_field(&report->out, SLICE("Subject"), own.len ? own : slice_from_cstr(subject));
	buf_printf(&report->out, "Message-ID: <%s@%s>\r\n", id, report->server_name);
	put_date(report, "Date: ", clock_realtime_us(), "");
	if (header_find(
		    slice_range(message, 0, header_length(message)), SLICE("Message-ID"), &field))
		put_wrapped(report, "References: ", header_unfold(report->arena, field.value), " ");
	buf_printf(&report->out,
		"Auto-Submitted: auto-replied\r\nMIME-Version: 1.0\r\n"
		"Content-Type: multipart/report; report-type=%s;\r\n boundary=\"%s\"\r\n",
		report->is_utf8 ? "global-delivery-status" : "delivery-status", id);
	if (report->is_utf8 || !slice_is_ascii(message))
		buf_append(&report->out, SLICE("Content-Transfer-Encoding: 8bit\r\n"));
}

struct dsn dsn_compose(struct arena *arena, const struct queue_item *item, struct slice message,
	const char *server_name, struct slice domain)
{
	struct report report = {.arena = arena,
		.item = item,
		.server_name = server_name,
		.is_utf8 = !slice_is_ascii(item->envelope.sender),
		.out = buf_in(arena)};
	EACH_REPORTED(&report, recipient)
	{
		report.is_utf8 |= !slice_is_ascii(shown_address(recipient)) ||
				  !slice_is_ascii(recipient->original);
		report.has_failure |= recipient->state == QUEUE_FAILED;
		report.has_delay |= recipient->state == QUEUE_PENDING;
	}
	report.own[QUEUE_FAILED] = own_wording(&report, QUEUE_FAILED, message, domain);
	report.own[QUEUE_PENDING] = own_wording(&report, QUEUE_PENDING, message, domain);
	/* The id is also the MIME boundary. It is random, so the author of the returned message
	 * cannot have guessed it. */
	const char *id = uuid_text(arena, uuid_random());
	put_header(&report, message, domain, id);
	buf_printf(&report.out, "\r\n--%s\r\n", id);
	put_text(&report);
	buf_printf(&report.out, "\r\n--%s\r\n", id);
	put_status(&report);
	if (message.len) {
		buf_printf(&report.out, "\r\n--%s\r\n", id);
		own_mail_attach(
			&report.out, message, item->envelope.flags, returns_body(&report, message));
	}
	buf_printf(&report.out, "\r\n--%s--\r\n", id);
	return (struct dsn){buf_as_slice(&report.out), report.is_utf8};
}
