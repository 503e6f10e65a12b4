#include "wire/s3/xml.h"

#include "base/ascii.h"
#include "base/hex.h"
#include "base/utf8.h"

#define NAME_MAX_LENGTH 128

void xml_init(struct xml *xml, struct arena *arena, struct slice document)
{
	*xml = (struct xml){.rest = document, .arena = arena};
	if (slice_starts_with(document, SLICE("\xef\xbb\xbf")))
		xml->rest = slice_from(document, 3);
}

/* Consumes the input through `end`, and returns the part before it. Returns false if `end` is
 * missing. */
static bool take_until(struct slice *rest, struct slice end, struct slice *ret_part)
{
	size_t at = slice_find(*rest, end);
	if (at == rest->len)
		return false;
	*ret_part = slice_range(*rest, 0, at);
	*rest = slice_from(*rest, at + end.len);
	return true;
}

static bool is_all_blank(struct slice text)
{
	return slice_trim(text).len == 0;
}

/* Takes "Name" from a tag such as "ns:Name attribute=...". *ret_rest is what follows the name. */
static bool take_name(struct slice tag, struct slice *ret_name, struct slice *ret_rest)
{
	size_t end = 0;
	while (end < tag.len && !ascii_is_space(AT(tag, end)) && AT(tag, end) != '/')
		end++;
	struct slice name = slice_range(tag, 0, end);
	size_t colon = slice_find_char(name, ':');
	if (colon < name.len)
		name = slice_from(name, colon + 1);
	*ret_name = name;
	*ret_rest = slice_from(tag, end);
	return name.len > 0 && name.len <= NAME_MAX_LENGTH &&
	       slice_find_char(name, '<') == name.len;
}

/* Consumes a tag through its '>', ignoring any '>' in a quoted attribute. */
static bool take_tag(struct slice *rest, struct slice *ret_tag)
{
	char quote = 0;
	for (size_t i = 0; i < rest->len; i++) {
		char c = AT(*rest, i);
		if (quote) {
			quote = c == quote ? 0 : quote;
		} else if (c == '"' || c == '\'') {
			quote = c;
		} else if (c == '>') {
			*ret_tag = slice_range(*rest, 0, i);
			*rest = slice_from(*rest, i + 1);
			return true;
		}
	}
	return false;
}

static enum xml_event close_element(struct xml *xml, struct slice name)
{
	if (!xml->depth || !slice_equal(xml->open[xml->depth - 1], name))
		return XML_BROKEN;
	xml->depth--;
	xml->name = name;
	return XML_CLOSE;
}

static enum xml_event open_element(struct xml *xml, struct slice tag)
{
	struct slice name, rest;
	bool is_second_root = xml->is_started && !xml->depth;
	if (!take_name(tag, &name, &rest) || xml->depth == XML_DEPTH_MAX || is_second_root)
		return XML_BROKEN;
	xml->is_started = true;
	xml->is_closing = slice_ends_with(rest, SLICE("/"));
	xml->open[xml->depth++] = name;
	xml->name = name;
	return XML_OPEN;
}

/* Parses a character reference such as "#38" or "#x26". */
static bool parse_character(struct slice entity, uint32_t *ret_code)
{
	bool is_hex = slice_starts_with_nocase(entity, SLICE("#x"));
	struct slice digits = slice_from(entity, is_hex ? 2 : 1);
	uint32_t code = 0;
	if (!digits.len || digits.len > 7)
		return false;
	for (size_t i = 0; i < digits.len; i++) {
		const int digit = hex_digit(AT(digits, i));
		if (digit < 0 || (digit > 9 && !is_hex))
			return false;
		code = code * (is_hex ? 16 : 10) + (uint32_t)digit;
	}
	*ret_code = code;
	return code && code <= 0x10ffff && !(code >= 0xd800 && code < 0xe000);
}

static bool append_entity(struct buf *out, struct slice entity)
{
	static const struct {
		struct slice name;
		char c;
	} known[] = {{SLICE_INIT("amp"), '&'}, {SLICE_INIT("lt"), '<'}, {SLICE_INIT("gt"), '>'},
		{SLICE_INIT("quot"), '"'}, {SLICE_INIT("apos"), '\''}};
	for (size_t i = 0; i < ARRAY_SIZE(known); i++)
		if (slice_equal(entity, known[i].name)) {
			buf_append_char(out, known[i].c);
			return true;
		}
	uint32_t code;
	if (!slice_starts_with(entity, SLICE("#")) || !parse_character(entity, &code))
		return false;
	utf8_append(out, code);
	return true;
}

static bool decode(struct xml *xml, struct slice text)
{
	xml->text = text;
	if (slice_find_char(text, '&') == text.len)
		return true;
	struct buf out = buf_in(xml->arena);
	while (text.len) {
		size_t at = slice_find_char(text, '&');
		buf_append(&out, slice_range(text, 0, at));
		text = slice_from(text, at);
		if (!text.len)
			break;
		size_t end = slice_find_char(slice_range(text, 0, 12), ';');
		if (end == MIN_OF(text.len, 12) || !append_entity(&out, slice_range(text, 1, end)))
			return false;
		text = slice_from(text, end + 1);
	}
	xml->text = buf_as_slice(&out);
	return true;
}

/* Consumes a processing instruction, comment or CDATA section. Returns false if it is malformed.
 * Sets *ret_event to XML_TEXT for CDATA, and otherwise to XML_END, which here means "no event". */
static bool take_special(struct xml *xml, enum xml_event *ret_event)
{
	struct slice skipped;
	*ret_event = XML_END;
	if (slice_starts_with(xml->rest, SLICE("<?")))
		return take_until(&xml->rest, SLICE("?>"), &skipped);
	if (slice_starts_with(xml->rest, SLICE("<!--"))) {
		xml->rest = slice_from(xml->rest, 4);
		return take_until(&xml->rest, SLICE("-->"), &skipped);
	}
	if (!slice_starts_with(xml->rest, SLICE("<![CDATA[")) || !xml->depth)
		return false;
	xml->rest = slice_from(xml->rest, 9);
	*ret_event = XML_TEXT;
	return take_until(&xml->rest, SLICE("]]>"), &xml->text);
}

static enum xml_event take_element(struct xml *xml)
{
	struct slice tag, name, rest;
	xml->rest = slice_from(xml->rest, 1);
	if (!take_tag(&xml->rest, &tag))
		return XML_BROKEN;
	if (!slice_starts_with(tag, SLICE("/")))
		return open_element(xml, tag);
	if (!take_name(slice_from(tag, 1), &name, &rest) || !is_all_blank(rest))
		return XML_BROKEN;
	return close_element(xml, name);
}

/* Consumes the text before the next '<'. */
static enum xml_event take_text(struct xml *xml)
{
	size_t end = slice_find_char(xml->rest, '<');
	struct slice text = slice_range(xml->rest, 0, end);
	xml->rest = slice_from(xml->rest, end);
	if (!xml->depth)
		return is_all_blank(text) ? XML_END : XML_BROKEN;
	return decode(xml, text) ? XML_TEXT : XML_BROKEN;
}

static enum xml_event next(struct xml *xml)
{
	if (xml->is_closing) {
		xml->is_closing = false;
		return close_element(xml, xml->open[xml->depth - 1]);
	}
	while (xml->rest.len) {
		enum xml_event event;
		bool is_special = slice_starts_with(xml->rest, SLICE("<?")) ||
				  slice_starts_with(xml->rest, SLICE("<!"));
		if (is_special && !take_special(xml, &event))
			return XML_BROKEN;
		if (!is_special && AT(xml->rest, 0) == '<')
			return take_element(xml);
		if (!is_special)
			event = take_text(xml);
		if (event != XML_END)
			return event;
	}
	return xml->is_started && !xml->depth ? XML_END : XML_BROKEN;
}

enum xml_event xml_next(struct xml *xml)
{
	enum xml_event event = next(xml);
	if (event == XML_BROKEN || event == XML_END) {
		xml->rest = SLICE("");
		xml->is_started = event == XML_END;
		xml->depth = 0;
	}
	return event;
}

void xml_escape(struct buf *out, struct slice text)
{
	for (size_t i = 0; i < text.len; i++) {
		switch (AT(text, i)) {
		case '&':
			buf_append(out, SLICE("&amp;"));
			break;
		case '<':
			buf_append(out, SLICE("&lt;"));
			break;
		case '>':
			buf_append(out, SLICE("&gt;"));
			break;
		default:
			buf_append_char(out, AT(text, i));
		}
	}
}
