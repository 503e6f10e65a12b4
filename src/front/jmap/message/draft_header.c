/* Writes the header fields of a draft. No value can end its field or begin another. */

#include "base/ascii.h"
#include "base/clock.h"
#include "base/lexer.h"
#include "format/date.h"
#include "front/jmap/message/body.h"
#include "front/jmap/message/draft_private.h"
#include "front/jmap/message/header_json.h"
#include "format/compose.h"

#define WORD_BYTES_MAX 900

const char *draft_path(struct draft *draft, const struct draft_header *header, const char *name)
{
	return header->path ? arena_printf(draft->out->arena, "%s/%s", header->path, name) : name;
}

static bool is_control(char c)
{
	return (uint8_t)c < ' ' || c == 0x7f;
}

bool draft_is_word(struct slice text)
{
	for (size_t i = 0; i < text.len; i++)
		if (is_control(AT(text, i)) || strchr(" <>", AT(text, i)))
			return false;
	return text.len && text.len <= WORD_BYTES_MAX;
}

/* ---- The forms. Each function returns false for a value that is not of its form. ---- */

/* A line break must be a CRLF before white space and further text. */
static bool is_folded_properly(struct slice text)
{
	for (size_t i = 0; i < text.len; i++) {
		struct slice rest = slice_from(text, i);
		if (slice_starts_with(rest, SLICE("\r\n ")) ||
			slice_starts_with(rest, SLICE("\r\n\t"))) {
			rest = slice_from(rest, 2);
			if (!slice_trim(slice_range(rest, 0, slice_find_char(rest, '\r'))).len)
				return false;
			i++;
		} else if (is_control(AT(text, i)) && AT(text, i) != '\t') {
			return false;
		}
	}
	return true;
}

static bool write_raw(struct buf *out, struct slice field, const json_t *value)
{
	if (!json_is_string(value) || !is_folded_properly(json_slice(value)))
		return false;
	buf_printf(out, SLICE_FMT ":%s\r\n", SLICE_ARG(field), json_string_value(value));
	return true;
}

static bool is_domain(struct slice text)
{
	if (!slice_starts_with(text, SLICE("[")) || !slice_ends_with(text, SLICE("]")))
		return is_address_atom(text);
	return text.len > 2 &&
	       strspn(SPAN(text, 1, text.len - 1), "0123456789abcdefABCDEFIPv.:") == text.len - 2;
}

/* A draft may have an unfinished address. Quoting keeps it one address. */
static struct slice safe_address(struct arena *arena, struct slice email)
{
	const char *at = memrchr(email.ptr, '@', email.len);
	struct slice local = at ? slice_range(email, 0, (size_t)(at - email.ptr)) : email;
	if (!is_domain(slice_from(email, local.len + 1)))
		local = email;
	if (is_address_atom(local) || lex_is_quoted_string(local))
		return email;
	struct buf quoted = buf_in(arena);
	lex_append_quoted(&quoted, local);
	buf_append(&quoted, slice_from(email, local.len));
	return buf_as_slice(&quoted);
}

/* Is this an object with the member `required`, an optional name, and nothing else? */
static bool is_named_object(const json_t *object, const char *required)
{
	const json_t *name = json_object_get(object, "name");
	return json_object_get(object, required) && json_object_size(object) == (name ? 2 : 1) &&
	       (!name || json_is_null(name) || json_is_string(name));
}

static bool read_mailboxes(struct arena *arena, const json_t *list, struct mailbox_group *group)
{
	struct mailbox *members = ARENA_ARRAY(arena, struct mailbox, json_array_size(list) + 1);
	for (size_t i = 0; i < json_array_size(list); i++) {
		const json_t *item = json_array_get(list, i);
		struct slice email = json_slice(json_object_get(item, "email"));
		if (!is_named_object(item, "email") || !email.ptr)
			return false;
		for (size_t at = 0; at < email.len; at++)
			if (is_control(AT(email, at)))
				return false;
		members[i] = (struct mailbox){json_slice(json_object_get(item, "name")),
			safe_address(arena, slice_trim(email))};
	}
	group->members = members;
	group->count = json_array_size(list);
	return json_is_array(list);
}

static bool write_addresses(
	struct buf *out, struct slice field, const json_t *value, bool is_grouped)
{
	const size_t count = is_grouped ? json_array_size(value) : 1;
	struct mailbox_group *groups = ARENA_ARRAY(out->arena, struct mailbox_group, count + 1);
	for (size_t i = 0; i < count; i++) {
		const json_t *group = is_grouped ? json_array_get(value, i) : NULL;
		groups[i].name = json_slice(json_object_get(group, "name"));
		if ((is_grouped && !is_named_object(group, "addresses")) ||
			!read_mailboxes(out->arena,
				is_grouped ? json_object_get(group, "addresses") : value,
				&groups[i]))
			return false;
	}
	if (json_array_size(value))
		compose_groups(out, field, groups, count);
	return json_is_array(value);
}

static bool write_bracketed(
	struct buf *out, struct slice field, const json_t *value, const char *separator)
{
	const size_t count = json_array_size(value);
	struct slice *words = ARENA_ARRAY(out->arena, struct slice, count + 1);
	for (size_t i = 0; i < count; i++) {
		struct slice item = json_slice(json_array_get(value, i));
		if (!draft_is_word(item))
			return false;
		words[i] = slice_printf(
			out->arena, "<%s>%s", item.ptr, i + 1 < count ? separator : "");
	}
	if (count)
		compose_words(out, field, words, count);
	return json_is_array(value);
}

static void write_date(struct buf *out, struct slice field, struct date date)
{
	buf_printf(out, SLICE_FMT ": ", SLICE_ARG(field));
	date_print_rfc5322(out, date);
	buf_append(out, SLICE("\r\n"));
}

static bool write_value(
	struct buf *out, const struct header_property *property, const json_t *value)
{
	struct date date;
	switch (property->form) {
	case FORM_TEXT:
		compose_field(out, property->field, json_slice(value));
		return json_is_string(value);
	case FORM_ADDRESSES:
	case FORM_GROUPED_ADDRESSES:
		return write_addresses(
			out, property->field, value, property->form == FORM_GROUPED_ADDRESSES);
	case FORM_MESSAGE_IDS:
	case FORM_URLS:
		return write_bracketed(
			out, property->field, value, property->form == FORM_URLS ? "," : "");
	case FORM_DATE:
		if (!jmap_date_parse(value, &date.seconds, &date.zone_minutes))
			return false;
		write_date(out, property->field, date);
		return true;
	case FORM_RAW:
		break;
	}
	return write_raw(out, property->field, value);
}

/* ---- Fields ---- */

bool draft_has_field(const struct draft_header *header, const char *lower_case_name)
{
	return json_is_true(json_object_get(header->fields, lower_case_name));
}

static const char *field_key(struct draft *draft, struct slice field)
{
	return arena_cstr(draft->out->arena, ascii_lower_copy(draft->out->arena, field));
}

struct error *draft_claim_field(
	struct draft *draft, struct draft_header *header, const char *name, struct slice field)
{
	const char *key = field_key(draft, field);
	if (json_object_get(header->fields, key))
		return jmap_fail_property(draft->call, draft_path(draft, header, name),
			"Two properties set the header field " SLICE_FMT, SLICE_ARG(field));
	jmap_put(header->fields, key, json_true());
	return NULL;
}

struct error *draft_write_field(struct draft *draft, struct draft_header *header, const char *name,
	const struct header_property *property, const json_t *value)
{
	const size_t start = draft->out->len;
	TRY(draft_claim_field(draft, header, name, property->field));
	/* The field name's length is limited, because each of many values repeats the name. */
	bool is_valid = property->field.len <= 100 &&
			(property->is_all ? json_is_array(value)
					  : write_value(draft->out, property, value));
	for (size_t i = 0; is_valid && property->is_all && i < json_array_size(value); i++)
		is_valid = write_value(draft->out, property, json_array_get(value, i));
	if (!is_valid || !has_proper_lines(slice_from(buf_as_slice(draft->out), start)))
		return jmap_fail_property(draft->call, draft_path(draft, header, name),
			"The value of %s has the wrong type, a forbidden character or too long a "
			"line",
			name);
	if (draft->out->len == start)
		jmap_put(header->fields, field_key(draft, property->field), json_false());
	return NULL;
}

void draft_write_defaults(struct draft *draft, const struct draft_header *header)
{
	struct buf *out = draft->out;
	struct slice address = draft->call->user->address;
	struct slice domain = slice_from(address, slice_find_char(address, '@') + 1);
	if (!draft_has_field(header, "date"))
		write_date(out, SLICE("Date"),
			(struct date){(int64_t)(clock_realtime_us() / US_PER_S)});
	if (!domain.len || !is_address_atom(domain))
		domain = SLICE("invalid");
	if (!draft_has_field(header, "message-id"))
		buf_printf(out, "Message-ID: <%s@" SLICE_FMT ">\r\n",
			uuid_text(out->arena, uuid_random()), SLICE_ARG(domain));
	if (!draft_has_field(header, "mime-version"))
		buf_append(out, SLICE("MIME-Version: 1.0\r\n"));
}
