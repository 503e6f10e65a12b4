#include "mta/dispatch/dsn.h"

#include "base/clock.h"
#include "mta/envelope/safeguards.h"
#include "mta/intake/dsn_request.h"
#include "format/text/charset.h"
#include "format/date.h"
#include "format/text/encoding.h"
#include "format/header.h"

/* A larger message is returned only if the sender has asked for it, and never above the maximum. */
#define RETURNED_DEFAULT_MAX KIB(100)
#define LINE_WIDTH 76
#define LINE_MAX_BYTES 900

struct report {
	struct arena *arena;
	const struct queue_item *item;
	const char *server_name;
	bool is_utf8; /* an address in the report is not ASCII */
	bool has_failure, has_delay;
	struct buf out;
};

#define EACH_REPORTED(report, recipient)                                                  \
	for (const struct queue_recipient *recipient = (report)->item->recipients;        \
		recipient < (report)->item->recipients + (report)->item->recipient_count; \
		recipient++)                                                              \
		if (recipient->owes_report)

/* Other people's text cannot end a line or a field. */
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

/* Which mailboxes are behind a local address is not the sender's business. */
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
			slice_from_cstr(
				arena_printf(report->arena, SLICE_FMT " replied: " SLICE_FMT,
					SLICE_ARG(recipient->peer), SLICE_ARG(recipient->reply))),
			"    ");
	else if (recipient->state != QUEUE_DELIVERED)
		put_wrapped(report, "    ", recipient->reply, "    ");
	if (recipient->doubt && recipient->state != QUEUE_DELIVERED)
		buf_printf(
			out, "    An earlier attempt was not confirmed, and may have arrived.\r\n");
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

static void put_text(struct report *report)
{
	buf_printf(&report->out,
		"Content-Type: text/plain; charset=utf-8\r\n%s\r\n"
		"This is the mail server %s.\r\n",
		report->is_utf8 ? "Content-Transfer-Encoding: 8bit\r\n" : "", report->server_name);
	put_section(report, QUEUE_FAILED,
		"Your message could not be delivered to these recipients, and will not be\r\n"
		"tried again.");
	put_section(report, QUEUE_PENDING,
		"Your message has not yet reached these recipients. You do not need to send\r\n"
		"it again.");
	put_section(report, QUEUE_DELIVERED, "Your message was delivered for these recipients.");
	buf_printf(&report->out,
		"\r\nIf you ask your administrator for help, quote this id:\r\n%s\r\n",
		uuid_text(report->arena, report->item->id));
}

/* ---- The part for programs ---- */

static struct slice xtext_decode(struct arena *arena, struct slice text)
{
	struct buf out = buf_in(arena);
	for (size_t i = 0; i < text.len; i++) {
		bool is_code = text.ptr[i] == '+' && i + 2 < text.len &&
			       hex_digit(text.ptr[i + 1]) >= 0 && hex_digit(text.ptr[i + 2]) >= 0;
		buf_append_char(&out, is_code ? (char)(hex_digit(text.ptr[i + 1]) << 4 |
							hex_digit(text.ptr[i + 2]))
					      : text.ptr[i]);
		i += is_code ? 2 : 0;
	}
	return buf_as_slice(&out);
}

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

/* The whole fields that fit into the maximum. */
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

static void put_message(struct report *report, struct slice message)
{
	struct slice header = slice_range(message, 0, header_length(message));
	bool is_whole = returns_body(report, message);
	bool is_global = report->item->envelope.flags & QUEUE_IS_UTF8 && !slice_is_ascii(header);
	struct slice returned = is_whole ? message : returned_header(header);
	buf_printf(&report->out, "Content-Type: %s\r\n%s\r\n",
		is_whole ? (is_global ? "message/global" : "message/rfc822")
			 : (is_global ? "message/global-headers" : "text/rfc822-headers"),
		slice_is_ascii(returned) ? "" : "Content-Transfer-Encoding: 8bit\r\n");
	buf_append(&report->out, returned);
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
		"To: <" SLICE_FMT ">\r\nSubject: %s\r\nMessage-ID: <%s@%s>\r\n",
		SLICE_ARG(printable(report, domain)),
		SLICE_ARG(printable(report, report->item->envelope.sender)), subject, id,
		report->server_name);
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
	/* It is also the boundary, which the returned message's author cannot have guessed. */
	const char *id = uuid_text(arena, uuid_random());
	put_header(&report, message, domain, id);
	buf_printf(&report.out, "\r\n--%s\r\n", id);
	put_text(&report);
	buf_printf(&report.out, "\r\n--%s\r\n", id);
	put_status(&report);
	if (message.len) {
		buf_printf(&report.out, "\r\n--%s\r\n", id);
		put_message(&report, message);
	}
	buf_printf(&report.out, "\r\n--%s--\r\n", id);
	return (struct dsn){buf_as_slice(&report.out), report.is_utf8};
}
