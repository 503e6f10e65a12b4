/* Picks the list fields and the references out of a header. */

#include "format/list_fields.h"

#include "format/header.h"

#define MESSAGE_ID_MAX_BYTES 255

/* The header fields that a stored summary contains. Adding one requires a new SUMMARY_FORMAT, and
 * SUMMARY_FORMAT_DETAILS with it. */
static const struct slice names[] = {SLICE_INIT("From"), SLICE_INIT("To"), SLICE_INIT("Cc"),
	SLICE_INIT("Bcc"), SLICE_INIT("Subject"), SLICE_INIT("Date"), SLICE_INIT("Sender"),
	SLICE_INIT("Reply-To"), SLICE_INIT("Message-ID"), SLICE_INIT("In-Reply-To"),
	SLICE_INIT("References"), SLICE_INIT("Content-Type"), SLICE_INIT("Content-Description"),
	SLICE_INIT("Content-Disposition"), SLICE_INIT("Content-Transfer-Encoding"),
	SLICE_INIT("MIME-Version"), SLICE_INIT("Priority"), SLICE_INIT("Importance"),
	SLICE_INIT("X-Priority"), SLICE_INIT("X-MSMail-Priority"), SLICE_INIT("Newsgroups"),
	SLICE_INIT("Followup-To"), SLICE_INIT("Mail-Followup-To"), SLICE_INIT("Lines"),
	SLICE_INIT("List-Id"), SLICE_INIT("List-Post"), SLICE_INIT("List-Subscribe"),
	SLICE_INIT("List-Unsubscribe"), SLICE_INIT("Disposition-Notification-To"),
	SLICE_INIT("Received-SPF"), SLICE_INIT("X-Spam-Flag"), SLICE_INIT("X-Spam-Status"),
	SLICE_INIT("X-Label"), SLICE_INIT("X-Original-To"), SLICE_INIT("X-TUID"),
	SLICE_INIT("X-Uniform-Type-Identifier"), SLICE_INIT("X-Universally-Unique-Identifier"),
	SLICE_INIT("X-K9mail-Identity"), SLICE_INIT("Chat-Version"), SLICE_INIT("Auto-Submitted"),
	SLICE_INIT("Precedence")};

bool list_fields_include(struct slice name)
{
	for (size_t i = 0; i < ARRAY_SIZE(names); i++)
		if (names[i].len == name.len && slice_equal_nocase(names[i], name))
			return true;
	return false;
}

struct slice list_fields_pick(struct arena *arena, struct slice header)
{
	struct buf picked = buf_in(arena);
	struct header_field field;
	while (header_next(&header, &field)) {
		if (!list_fields_include(field.name))
			continue;
		/* A last field without a line break would run into the empty line. */
		if (picked.len + field.raw.len > LIST_FIELDS_MAX_BYTES ||
			AT(field.raw, field.raw.len - 1) != '\n')
			return SLICE_NONE;
		buf_append(&picked, field.raw);
	}
	buf_append(&picked, header.len ? slice_range(header, 0, 2) : SLICE("\r\n"));
	return buf_as_slice(&picked);
}

bool list_fields_cover(const struct section *section)
{
	bool covers = section->text == SECTION_FIELDS && !section->part_count;
	for (size_t i = 0; covers && i < section->field_count; i++)
		covers = list_fields_include(section->fields[i]);
	return covers;
}

static bool is_message_id(struct slice id)
{
	bool is = id.len > 2 && id.len <= MESSAGE_ID_MAX_BYTES;
	for (size_t i = 0; is && i < id.len; i++)
		is = (uint8_t)AT(id, i) > ' ';
	return is;
}

static bool next_id(struct slice *rest, struct slice *ret_id)
{
	size_t open = SIZE_MAX;
	for (size_t at = 0; at < rest->len; at++) {
		if (AT(*rest, at) == '<')
			open = at;
		if (AT(*rest, at) != '>' || open == SIZE_MAX)
			continue;
		*ret_id = slice_range(*rest, open, at + 1);
		open = SIZE_MAX;
		if (is_message_id(*ret_id)) {
			*rest = slice_from(*rest, at + 1);
			return true;
		}
	}
	return false;
}

struct ids {
	struct slice items[REFERENCES_MAX];
	size_t count;
};

static void add_id(struct ids *ids, struct slice id)
{
	for (size_t i = 0; i < ids->count; i++)
		if (slice_equal(ids->items[i], id))
			return;
	if (ids->count < REFERENCES_MAX)
		ids->items[ids->count++] = id;
}

static struct slice value_of(struct slice header, struct slice name)
{
	struct header_field field;
	return header_find(header, name, &field) ? field.value : SLICE_NONE;
}

struct slice header_references(struct arena *arena, struct slice header)
{
	struct ids ids = {0};
	struct slice latest[REFERENCES_MAX];
	struct slice id;
	size_t count = 0;
	struct slice rest = value_of(header, SLICE("In-Reply-To"));
	while (ids.count < REFERENCES_MAX / 4 && next_id(&rest, &id))
		add_id(&ids, id);
	rest = value_of(header, SLICE("References"));
	if (next_id(&rest, &id))
		add_id(&ids, id);
	while (next_id(&rest, &id))
		latest[count++ % REFERENCES_MAX] = id;
	for (size_t i = 0; i < MIN_OF(count, (size_t)REFERENCES_MAX); i++)
		add_id(&ids, latest[(count - 1 - i) % REFERENCES_MAX]);
	struct buf text = buf_in(arena);
	for (size_t i = 0; i < ids.count; i++)
		buf_printf(&text, "%s" SLICE_FMT, i ? " " : "", SLICE_ARG(ids.items[i]));
	return buf_as_slice(&text);
}
