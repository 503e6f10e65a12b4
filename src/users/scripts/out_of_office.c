/* Writes the vacation command for an out-of-office reply. */

#include "format/text/quoted_printable.h"
#include "users/scripts/out_of_office.h"

#include "base/buf.h"
#include "users/scripts/script_edits.h"
#include "format/text/charset.h"

#define BOUNDARY "=_out-of-office"

static struct error *check_text(struct op *op, const char *name, struct slice text, size_t max)
{
	struct slice normalised;
	if (text.len > max)
		return op_fail(op, ERR_INVALID, "the %s can be at most %zu octets long", name, max);
	if (slice_find_char(text, '\0') < text.len || !utf8_to_nfc(&op->arena, text, &normalised))
		return op_fail(op, ERR_INVALID, "the %s must be UTF-8 without NUL", name);
	return NULL;
}

struct error *out_of_office_check(struct op *op, const struct out_of_office *away)
{
	TRY(check_text(op, "subject", away->subject, OUT_OF_OFFICE_SUBJECT_MAX));
	TRY(check_text(op, "text", away->text, OUT_OF_OFFICE_BODY_MAX));
	TRY(check_text(op, "HTML", away->html, OUT_OF_OFFICE_BODY_MAX));
	if (away->to_us && away->to_us <= away->from_us)
		return op_fail(op, ERR_INVALID, "the end must be after the start");
	return script_check(op, out_of_office_script(&op->arena, away));
}

bool out_of_office_applies(const struct out_of_office *away, uint64_t now_us)
{
	return away->is_enabled && now_us >= away->from_us &&
	       (!away->to_us || now_us < away->to_us);
}

/* A Sieve string cannot hold a lone CR, so every line end becomes CRLF. */
static void put_quoted(struct buf *out, struct slice text)
{
	buf_append_char(out, '"');
	for (size_t i = 0; i < text.len; i++) {
		char c = AT(text, i);
		if (c == '\r' && i + 1 < text.len && AT(text, i + 1) == '\n')
			continue;
		if (c == '"' || c == '\\')
			buf_append_char(out, '\\');
		if (c == '\r' || c == '\n')
			buf_append(out, SLICE("\r\n"));
		else
			buf_append_char(out, c);
	}
	buf_append_char(out, '"');
}

/* The part is encoded as quoted-printable, which cannot contain the MIME boundary. */
static void put_part(struct buf *out, const char *subtype, struct slice text)
{
	buf_printf(out,
		"Content-Type: text/%s; charset=utf-8\r\n"
		"Content-Transfer-Encoding: quoted-printable\r\n\r\n",
		subtype);
	append_quoted_printable(out, text);
	buf_append(out, SLICE("\r\n"));
}

static struct slice mime_body(struct arena *arena, const struct out_of_office *away)
{
	struct buf out = buf_in(arena);
	if (away->text.len) {
		buf_append(&out, SLICE("Content-Type: multipart/alternative; boundary=\"" BOUNDARY
				       "\"\r\n\r\n--" BOUNDARY "\r\n"));
		put_part(&out, "plain", away->text);
		buf_append(&out, SLICE("--" BOUNDARY "\r\n"));
	}
	put_part(&out, "html", away->html);
	if (away->text.len)
		buf_append(&out, SLICE("--" BOUNDARY "--\r\n"));
	return buf_as_slice(&out);
}

/* The vacation handle includes the dates, so each new absence also replies to senders who got an
 * earlier reply. */
struct slice out_of_office_script(struct arena *arena, const struct out_of_office *away)
{
	struct buf out = buf_in(arena), handle = buf_in(arena);
	buf_printf(&handle, "%llu %llu " SLICE_FMT " " SLICE_FMT " " SLICE_FMT,
		(unsigned long long)away->from_us, (unsigned long long)away->to_us,
		SLICE_ARG(away->subject), SLICE_ARG(away->text), SLICE_ARG(away->html));
	buf_append(&out, SLICE("require \"vacation\";\r\nvacation :days 7 :handle "));
	put_quoted(&out, buf_as_slice(&handle));
	if (away->subject.len) {
		buf_append(&out, SLICE(" :subject "));
		put_quoted(&out, away->subject);
	}
	buf_append(&out, away->html.len ? SLICE(" :mime ") : SLICE(" "));
	put_quoted(&out, away->html.len   ? mime_body(arena, away)
			 : away->text.len ? away->text
					  : SLICE("I am out of the office.\r\n"));
	buf_append(&out, SLICE(";\r\n"));
	return buf_as_slice(&out);
}
