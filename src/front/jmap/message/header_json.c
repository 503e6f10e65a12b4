/* Parses header fields into JMAP's forms. */

#include "front/jmap/message/header_json.h"

#include "base/ascii.h"
#include "base/lexer.h"
#include "format/address.h"
#include "format/text/charset.h"
#include "format/date.h"
#include "format/text/encoded_word.h"

/* Only this much of a field is parsed. The Raw form has the whole field. */
#define PARSED_BYTES_MAX MIB(1)

json_t *rendered_text(struct rendering *r, struct slice text)
{
	return rendering_spend(r, text.len) ? jmap_text(text) : json_null();
}

/* ---- Text ---- */

static size_t skip_while(struct slice text, size_t at, bool space)
{
	while (at < text.len && ascii_is_space(AT(text, at)) == space)
		at++;
	return at;
}

static bool is_encoded_word(struct slice word)
{
	struct slice label = slice_from(word, 2);
	label = slice_range(label, 0, slice_find_char(label, '?'));
	return slice_starts_with(word, SLICE("=?")) && slice_ends_with(word, SLICE("?=")) &&
	       charset_is_known(slice_range(label, 0, slice_find_char(label, '*')));
}

/* The end of the encoded words that begin at `at`; `at` if none does. */
static size_t encoded_run_end(struct slice text, size_t at)
{
	for (size_t start = at;; start = skip_while(text, at, true)) {
		size_t end = skip_while(text, start, false);
		if (!is_encoded_word(slice_range(text, start, end)))
			return at;
		at = end;
	}
}

static void append_unfolded(struct buf *out, struct slice bytes)
{
	struct slice text = charset_decode(out->arena, SLICE_NONE, bytes);
	for (size_t i = 0; i < text.len; i++)
		if (AT(text, i) != '\r' && AT(text, i) != '\n')
			buf_append_char(out, AT(text, i));
}

static void append_decoded(struct buf *out, struct slice words)
{
	struct slice text = encoded_words_decode(out->arena, words);
	for (size_t i = 0; i < text.len; i++)
		if (((uint8_t)AT(text, i) >= ' ' && AT(text, i) != 0x7f) || AT(text, i) == '\t')
			buf_append_char(out, AT(text, i));
}

static bool is_plain(struct slice text)
{
	for (size_t i = 0; i < text.len; i++)
		if ((uint8_t)AT(text, i) < ' ' || (uint8_t)AT(text, i) > '~' ||
			(AT(text, i) == '?' && i && AT(text, i - 1) == '='))
			return false;
	return true;
}

/* Unlike the decoder for searches, this decodes only the encoded words that stand alone and have a
 * known charset. */
struct slice header_text(struct arena *arena, struct slice value)
{
	struct slice text = slice_from(value, skip_while(value, 0, true)), normal;
	if (is_plain(text))
		return text;
	struct buf out = buf_in(arena);
	size_t written = 0;
	for (size_t at = 0; at < text.len; at = skip_while(text, at, true)) {
		size_t end = encoded_run_end(text, at);
		if (end > at) {
			append_unfolded(&out, slice_range(text, written, at));
			append_decoded(&out, slice_range(text, at, end));
			written = end;
		}
		at = skip_while(text, end, false);
	}
	append_unfolded(&out, slice_from(text, written));
	return utf8_to_nfc(arena, buf_as_slice(&out), &normal) ? normal : buf_as_slice(&out);
}

/* ---- Addresses ---- */

bool is_address_atom(struct slice text)
{
	for (size_t i = 0; i < text.len; i++)
		if ((uint8_t)AT(text, i) <= ' ' || strchr("()<>[]:;@\\,\"", AT(text, i)))
			return false;
	return true;
}

static json_t *name_json(struct rendering *r, struct slice name)
{
	name = slice_trim(header_text(r->arena, name));
	return name.len ? rendered_text(r, name) : json_null();
}

static json_t *mailbox_json(struct rendering *r, const struct header_address *address)
{
	struct buf email = buf_in(r->arena);
	if (!address->host.len || is_address_atom(address->local))
		buf_append(&email, address->local);
	else
		lex_append_quoted(&email, address->local);
	buf_append(&email, address->host.len ? SLICE("@") : SLICE(""));
	buf_append(&email, address->host);
	json_t *object = json_object();
	jmap_put(object, "name", name_json(r, address->name));
	jmap_put(object, "email", rendered_text(r, buf_as_slice(&email)));
	return object;
}

/* Returns the group's array of addresses. */
static json_t *add_group(struct rendering *r, json_t *groups, struct slice name)
{
	json_t *group = json_object(), *members = json_array();
	jmap_put(group, "name", name_json(r, name));
	jmap_put(group, "addresses", members);
	jmap_add(groups, group);
	return members;
}

static json_t *addresses_json(struct rendering *r, struct slice value, bool is_grouped)
{
	struct address_list list;
	json_t *result = json_array(), *members = is_grouped ? NULL : result;
	address_list_parse(r->arena, value, &list);
	for (size_t i = 0; i < list.count && rendering_spend(r, 200); i++) {
		const struct header_address *address = &list.items[i];
		if (address->kind == ADDRESS_MAILBOX) {
			members = members ? members : add_group(r, result, SLICE_NONE);
			jmap_add(members, mailbox_json(r, address));
		} else if (is_grouped) {
			members = address->kind == ADDRESS_GROUP_BEGIN
					  ? add_group(r, result, address->name)
					  : NULL;
		}
	}
	return result;
}

/* ---- Message ids, URLs and dates ---- */

/* The offset of the character that ends the comment or quoted string at `at`. */
static size_t closing(struct slice text, size_t at)
{
	const bool is_comment = AT(text, at) == '(';
	size_t depth = 1;
	while (depth && ++at < text.len) {
		if (AT(text, at) == '\\')
			at++;
		else if (AT(text, at) == (is_comment ? ')' : '"'))
			depth--;
		else if (is_comment && AT(text, at) == '(')
			depth++;
	}
	return at;
}

/* Returns the texts in angle brackets outside comments, without white space, or null if there are
 * none. */
static json_t *bracketed_json(struct rendering *r, struct slice value)
{
	json_t *items = json_array();
	struct buf item = buf_in(r->arena);
	bool is_inside = false;
	for (size_t at = 0; at < value.len && r->bytes_left >= 0; at++) {
		char c = AT(value, at);
		if (c == '<' || c == '>') {
			if (c == '>' && item.len)
				jmap_add(items, rendered_text(r, buf_as_slice(&item)));
			is_inside = c == '<';
			item.len = 0;
		} else if (is_inside && !ascii_is_space(c)) {
			buf_append_char(&item, c);
		} else if (c == '(' || c == '"') {
			at = closing(value, at);
		}
	}
	if (json_array_size(items))
		return items;
	json_decref(items);
	return json_null();
}

static json_t *date_json(struct rendering *r, struct slice value)
{
	struct date date;
	if (!date_parse_rfc5322(header_unfold(r->arena, value), &date))
		return json_null();
	int minutes = abs(date.zone_minutes);
	if (!minutes || minutes >= 24 * 60)
		return jmap_utc_date(date.seconds);
	json_auto_t *local = jmap_utc_date(date.seconds + (int64_t)date.zone_minutes * 60);
	return json_sprintf("%.19s%c%02d:%02d", json_string_value(local),
		date.zone_minutes < 0 ? '-' : '+', minutes / 60, minutes % 60);
}

/* ---- Properties ---- */

static json_t *form_json(struct rendering *r, struct slice value, enum header_form form)
{
	struct slice parsed = slice_range(value, 0, PARSED_BYTES_MAX);
	switch (form) {
	case FORM_TEXT:
		return rendered_text(r, header_text(r->arena, parsed));
	case FORM_ADDRESSES:
	case FORM_GROUPED_ADDRESSES:
		return addresses_json(r, parsed, form == FORM_GROUPED_ADDRESSES);
	case FORM_MESSAGE_IDS:
	case FORM_URLS:
		return bracketed_json(r, parsed);
	case FORM_DATE:
		return date_json(r, parsed);
	case FORM_RAW:
		break;
	}
	return rendered_text(r, value);
}

json_t *header_value_json(struct rendering *r, struct slice value, enum header_form form)
{
	/* Parsed bytes are charged to the budget too, which also bounds the time. */
	if (!rendering_spend(r, form == FORM_RAW ? 0 : MIN_OF(value.len, PARSED_BYTES_MAX)))
		return json_null();
	struct arena_mark mark = arena_mark(r->arena);
	json_t *result = form_json(r, value, form);
	arena_release(r->arena, mark);
	return result;
}

struct header_fields header_fields_read(struct arena *arena, struct slice header)
{
	struct header_fields fields = {0};
	struct header_field field;
	while (fields.count < HEADER_FIELDS_MAX && header_next(&header, &field))
		if (field.name.len)
			*ARENA_PUSH(arena, fields.items, fields.count) = field;
	return fields;
}

json_t *header_fields_json(struct rendering *r, struct header_fields fields)
{
	json_t *list = json_array();
	for (size_t i = 0; i < fields.count && rendering_spend(r, 0); i++) {
		json_t *field = json_object();
		jmap_put(field, "name", rendered_text(r, fields.items[i].name));
		jmap_put(field, "value", rendered_text(r, fields.items[i].value));
		jmap_add(list, field);
	}
	return list;
}

json_t *header_property_json(
	struct rendering *r, struct header_fields fields, const struct header_property *property)
{
	const struct header_field *last = NULL;
	json_t *all = property->is_all ? json_array() : NULL;
	for (size_t i = 0; i < fields.count; i++) {
		if (!slice_equal_nocase(fields.items[i].name, property->field))
			continue;
		last = &fields.items[i];
		if (all)
			jmap_add(all, header_value_json(r, last->value, property->form));
	}
	if (all)
		return all;
	return last ? header_value_json(r, last->value, property->form) : json_null();
}
