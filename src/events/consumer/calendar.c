/* Reads iCalendar parts with libical, in a confined child. */

#include "events/consumer/calendar.h"

#include <libical/ical.h>

#include "base/buf.h"
#include "base/confined/parser.h"
#include "format/text/charset.h"
#include "format/sieve/message.h"

/* The number of components is limited, because libical recurses over nested ones. */
#define COMPONENTS_MAX 1000

static bool is_calendar(struct message_view *view, const struct view_part *part)
{
	struct slice name = view_part_file_name(view, part);
	return part->mime->kind == MIME_LEAF &&
	       (slice_equal_nocase(part->mime->subtype, SLICE("calendar")) ||
		       slice_equal_nocase(part->mime->subtype, SLICE("ics")) ||
		       (name.len > 4 &&
			       slice_equal_nocase(slice_from(name, name.len - 4), SLICE(".ics"))));
}

static bool is_within_limits(struct slice text)
{
	size_t components = 0;
	struct slice line;
	if (text.len > CALENDAR_BYTES_MAX || slice_find_char(text, '\0') < text.len)
		return false;
	/* Counts the lines that may be a BEGIN. Only the first letter is tested, because line
	 * folding can split the word. */
	while (slice_split(&text, '\n', &line))
		components += slice_starts_with_nocase(line, SLICE("B")) &&
			      !slice_starts_with_nocase(line, SLICE("BY"));
	return components <= COMPONENTS_MAX;
}

/* ---- The child ---- */

static void write_text(struct buf *out, const char *text)
{
	buf_u8(out, text != NULL);
	buf_slice(out, slice_from_cstr(text));
}

static void write_value(struct buf *out, icalcomponent *component, icalproperty_kind kind)
{
	icalproperty *property = icalcomponent_get_first_property(component, kind);
	char *value = property ? icalproperty_get_value_as_string_r(property) : NULL;
	write_text(out, value);
	icalmemory_free_buffer(value);
}

struct error *calendar_parse(struct op *op, struct slice text, struct slice *ret_fields)
{
	struct buf fields = buf_in(&op->arena);
	icalcomponent *calendar = is_within_limits(text)
					  ? icalparser_parse_string(arena_cstr(&op->arena, text))
					  : NULL;
	icalcomponent *first = calendar && icalcomponent_isa(calendar) == ICAL_VCALENDAR_COMPONENT
				       ? icalcomponent_get_first_real_component(calendar)
				       : NULL;
	if (first) {
		write_value(&fields, calendar, ICAL_METHOD_PROPERTY);
		write_text(&fields, icalcomponent_get_uid(first));
		write_value(&fields, first, ICAL_RECURRENCEID_PROPERTY);
		write_value(&fields, first, ICAL_DTSTAMP_PROPERTY);
		buf_u32(&fields, (uint32_t)icalcomponent_get_sequence(first));
	}
	if (calendar)
		icalcomponent_free(calendar);

	*ret_fields = buf_as_slice(&fields);
	return first ? NULL : op_fail(op, ERR_INVALID, "it is no calendar");
}

CONFINED_PARSER(calendar_child, "holdfast-ical", calendar_parse);

/* ---- The server ---- */

static const char *read_text(struct arena *arena, struct reader *reader)
{
	const bool is_present = reader_u8(reader);
	const struct slice text = reader_slice(reader);
	return is_present ? arena_cstr(arena, text) : NULL;
}

bool calendar_fields_decode(
	struct arena *arena, struct slice fields, struct calendar_part *ret_part)
{
	struct reader reader = reader_of(fields);
	ret_part->method = read_text(arena, &reader);
	ret_part->uid = read_text(arena, &reader);
	ret_part->recurrence_id = read_text(arena, &reader);
	ret_part->dtstamp = read_text(arena, &reader);
	ret_part->sequence = (int)reader_u32(&reader);
	return reader_is_complete(&reader);
}

/* ERR_INVALID: the part is to be skipped. */
static struct error *read_part(struct op *op, struct slice text, struct calendar_part *ret_part)
{
	struct confined_result result;
	TRY(confined_run(op, &calendar_child, &text, 1, &result));
	ret_part->text = text;
	return !result.is_refusal && calendar_fields_decode(&op->arena, result.bytes, ret_part)
		       ? NULL
		       : op_fail(op, ERR_INVALID, "it is no calendar");
}

struct error *calendar_parts_find(struct op *op, struct slice message,
	struct calendar_part ret_parts[static CALENDAR_PARTS_MAX], size_t *ret_count)
{
	struct message_view view = message_view_of(&op->arena, message);
	struct view_part *parts;
	size_t part_count = view_parts(&view, &parts), tried = 0;
	*ret_count = 0;
	for (size_t i = 0; i < part_count && tried < CALENDAR_PARTS_MAX; i++) {
		if (!is_calendar(&view, &parts[i]))
			continue;
		tried++;

		struct slice text = view_part_content(&view, &parts[i]);
		if (slice_starts_with(text, SLICE("\xef\xbb\xbf")))
			text = slice_from(text, 3);
		bool is_new = text.len <= CALENDAR_BYTES_MAX && utf8_is_valid(text);
		for (size_t k = 0; k < *ret_count; k++)
			is_new &= !slice_equal(slice_trim(ret_parts[k].text), slice_trim(text));
		if (!is_new)
			continue;

		struct error *err = read_part(op, text, &ret_parts[*ret_count]);
		if (err && err->kind != ERR_INVALID)
			return err;
		*ret_count += !err;
	}
	return NULL;
}
