/* Reads and writes the parts of a disposition notification. */

#include "users/identity/mdn.h"

#include "base/ascii.h"
#include "format/mime_field.h"
#include "format/text/charset.h"
#include "format/text/encoded_word.h"
#include "format/header.h"
#include "format/mime.h"
#include "format/compose.h"

#define NAME_BYTES_MAX 76
#define STANDARD_FIELDS                                                                          \
	SLICE("Reporting-UA MDN-Gateway Original-Recipient Final-Recipient Original-Message-ID " \
	      "Disposition Error")

static bool is(struct slice text, const char *word)
{
	return slice_equal_nocase(text, slice_from_cstr(word));
}

static bool is_lower_case_word(struct slice text, struct slice list)
{
	struct slice word;
	while (slice_split(&list, ' ', &word))
		if (slice_equal(word, text))
			return true;
	return false;
}

bool mdn_has_valid_disposition(const struct mdn *mdn)
{
	return is_lower_case_word(mdn->action_mode, SLICE("manual-action automatic-action")) &&
	       is_lower_case_word(
		       mdn->sending_mode, SLICE("mdn-sent-manually mdn-sent-automatically")) &&
	       is_lower_case_word(mdn->type, SLICE("deleted dispatched displayed processed"));
}

bool mdn_is_extension_name(struct slice name)
{
	return name.len && name.len <= NAME_BYTES_MAX && ascii_all_visible(name) &&
	       slice_find_char(name, ':') == name.len && !slice_has_word(STANDARD_FIELDS, name);
}

bool mdn_is_field_value(struct slice value)
{
	for (size_t i = 0; i < value.len; i++)
		if (((unsigned char)AT(value, i) < ' ' && AT(value, i) != '\t') ||
			AT(value, i) == 0x7f)
			return false;
	return value.len <= MDN_VALUE_MAX;
}

/* ---- Parsing ---- */

/* Parses a value such as "manual-action/MDN-sent-manually (comment); displayed/error". */
static void parse_disposition(struct arena *arena, struct slice value, struct mdn *mdn)
{
	struct buf plain = buf_in(arena);
	size_t depth = 0;
	for (size_t i = 0; i < value.len; i++) {
		char c = AT(value, i);
		depth += c == '(';
		if (!depth && c != ' ' && c != '\t')
			buf_append_char(&plain, ascii_lower(c));
		depth -= depth && c == ')';
	}
	struct slice rest = buf_as_slice(&plain);
	if (slice_split(&rest, '/', &mdn->action_mode) &&
		slice_split(&rest, ';', &mdn->sending_mode))
		slice_split(&rest, '/', &mdn->type);
}

static void parse_field(struct arena *arena, const struct header_field *field, struct mdn *mdn)
{
	struct slice name = field->name, value = header_unfold(arena, field->value);
	if (is(name, "Disposition"))
		parse_disposition(arena, value, mdn);
	else if (is(name, "Reporting-UA"))
		mdn->reporting_ua = value;
	else if (is(name, "MDN-Gateway"))
		mdn->gateway = value;
	else if (is(name, "Original-Recipient"))
		mdn->original_recipient = value;
	else if (is(name, "Final-Recipient"))
		mdn->final_recipient = value;
	else if (is(name, "Original-Message-ID"))
		mdn->original_message_id = value;
	else if (is(name, "Error") && mdn->error_count < MDN_FIELDS_MAX)
		mdn->errors[mdn->error_count++] = value;
	else if (mdn_is_extension_name(name) && mdn->extension_count < MDN_FIELDS_MAX)
		mdn->extensions[mdn->extension_count++] = (struct mdn_field){name, value};
}

/* Finds the notification part. One inside an attached message belongs to that message, and is
 * skipped. */
static const struct mime_part *find_notification(const struct mime_part *root)
{
	for (const struct mime_part *part = root; part; part = mime_next(root, part)) {
		bool is_attached = false;
		if (!is(part->type, "message") ||
			!(is(part->subtype, "disposition-notification") ||
				is(part->subtype, "global-disposition-notification")))
			continue;
		for (const struct mime_part *above = part->parent; above; above = above->parent)
			is_attached |= above->kind == MIME_MESSAGE;
		if (part->parent && !is_attached)
			return part;
	}
	return NULL;
}

static struct slice find_text(
	struct arena *arena, const struct mime_part *first, struct slice message)
{
	for (const struct mime_part *part = first; part; part = mime_next(first, part)) {
		if (!is(part->type, "text") || !is(part->subtype, "plain"))
			continue;
		const struct mime_parameter *charset =
			mime_parameter_find(part->parameters, SLICE("charset"));
		return charset_decode(arena, charset ? charset->value : SLICE_NONE,
			mime_decoded_body(arena, part, message));
	}
	return SLICE_NONE;
}

bool mdn_parse(struct arena *arena, struct slice message, struct mdn *ret_mdn)
{
	const struct mime_part *root = mime_scan(arena, message), *part = find_notification(root);
	struct header_field field;
	*ret_mdn = (struct mdn){0};
	if (!part)
		return false;
	struct slice fields = slice_trim(mime_decoded_body(arena, part, message));
	while (header_next(&fields, &field))
		parse_field(arena, &field, ret_mdn);
	if (header_find(mime_header(root, message), SLICE("Subject"), &field))
		ret_mdn->subject = encoded_words_decode(arena, field.value);
	ret_mdn->text = find_text(arena, part->parent->first_child, message);
	ret_mdn->includes_original = part->next && is(part->next->type, "message");
	return mdn_has_valid_disposition(ret_mdn);
}

/* ---- Composing ---- */

static void put_field(struct buf *out, struct slice name, struct slice value)
{
	if (value.len)
		buf_printf(out, SLICE_FMT ": " SLICE_FMT "\r\n", SLICE_ARG(name), SLICE_ARG(value));
}

static void take_from_original(struct arena *arena, struct mdn *mdn, struct slice header)
{
	struct header_field field;
	if (header_find(header, SLICE("Message-ID"), &field)) {
		struct slice id = message_id_next(&field.value);
		mdn->original_message_id = id.len && mdn_is_field_value(id) ? id : SLICE_NONE;
	}
	if (header_find(header, SLICE("Original-Recipient"), &field)) {
		struct slice value = header_unfold(arena, field.value);
		mdn->original_recipient =
			mdn_is_field_value(value) && utf8_is_valid(value) ? value : SLICE_NONE;
	}
	if (!mdn->subject.ptr) {
		struct buf subject = buf_in(arena);
		buf_append(&subject, SLICE("Receipt: "));
		if (header_find(header, SLICE("Subject"), &field))
			buf_append(&subject,
				slice_truncate_utf8(
					encoded_words_decode(arena, field.value), MDN_VALUE_MAX));
		mdn->subject = slice_trim(buf_as_slice(&subject));
	}
	if (!mdn->text.ptr)
		mdn->text = slice_printf(
			arena, "Your message was " SLICE_FMT ".\n", SLICE_ARG(mdn->type));
}

static void put_notification(struct buf *out, const struct mdn *mdn)
{
	struct buf fields = buf_in(out->arena);
	put_field(&fields, SLICE("Reporting-UA"), mdn->reporting_ua);
	put_field(&fields, SLICE("Original-Recipient"), mdn->original_recipient);
	put_field(&fields, SLICE("Final-Recipient"), mdn->final_recipient);
	put_field(&fields, SLICE("Original-Message-ID"), mdn->original_message_id);
	buf_printf(&fields, "Disposition: " SLICE_FMT "/MDN" SLICE_FMT "; " SLICE_FMT "\r\n",
		SLICE_ARG(mdn->action_mode),
		SLICE_ARG(slice_from(mdn->sending_mode, strlen("mdn"))), SLICE_ARG(mdn->type));
	for (size_t i = 0; i < mdn->extension_count; i++)
		put_field(&fields, mdn->extensions[i].name, mdn->extensions[i].value);
	/* Fields in UTF-8 need the content type of RFC 6533. */
	buf_append(out, slice_is_ascii(buf_as_slice(&fields))
				? SLICE("Content-Type: message/disposition-notification\r\n\r\n")
				: SLICE("Content-Type: "
					"message/"
					"global-disposition-notification\r\nContent-Transfer-"
					"Encoding: 8bit\r\n\r\n"));
	buf_append(out, buf_as_slice(&fields));
}

static void put_header(struct buf *out, const struct mdn *mdn, const struct mdn_route *route)
{
	compose_mailbox(out, "From", (struct mailbox){route->from_name, route->from});
	buf_append(out, SLICE("To:"));
	for (size_t i = 0; i < route->to_count; i++)
		buf_printf(out, "%s <" SLICE_FMT ">", i ? ",\r\n" : "", SLICE_ARG(route->to[i]));
	buf_append(out, SLICE("\r\n"));
	compose_field(out, SLICE("Subject"), mdn->subject);
	put_field(out, SLICE("In-Reply-To"), mdn->original_message_id);
	put_field(out, SLICE("References"), mdn->original_message_id);
	if (is(mdn->sending_mode, "mdn-sent-automatically"))
		buf_append(out, SLICE("Auto-Submitted: auto-replied\r\n"));
}

struct slice mdn_compose(
	struct arena *arena, struct mdn *mdn, const struct mdn_route *route, struct slice original)
{
	struct buf out = buf_in(arena);
	const char *boundary = uuid_text(arena, uuid_random());
	take_from_original(arena, mdn, slice_range(original, 0, header_length(original)));
	put_header(&out, mdn, route);
	buf_printf(&out,
		"MIME-Version: 1.0\r\n"
		"Content-Type: multipart/report; report-type=disposition-notification;\r\n"
		" boundary=\"%s\"\r\n\r\n--%s\r\n",
		boundary, boundary);
	compose_text(&out, "text/plain", mdn->text);
	buf_printf(&out, "\r\n--%s\r\n", boundary);
	put_notification(&out, mdn);
	if (mdn->includes_original) {
		buf_printf(&out, "\r\n--%s\r\nContent-Type: message/rfc822\r\n%s\r\n", boundary,
			slice_is_ascii(original) ? "" : "Content-Transfer-Encoding: 8bit\r\n");
		buf_append(&out, original);
	}
	buf_printf(&out, "\r\n--%s--\r\n", boundary);
	return buf_as_slice(&out);
}
