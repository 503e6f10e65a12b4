/* The webhook event calendar: the iCalendar parts of delivered mail. */

#include "events/consumer/calendar.h"
#include "events/consumer/webhook_private.h"
#include "format/header.h"

static bool mentions(struct slice text, struct slice word)
{
	for (size_t i = 0; i < text.len; i++)
		if (slice_starts_with_nocase(slice_from(text, i), word))
			return true;
	return false;
}

static json_t *optional(const char *text)
{
	return text ? webhook_text(slice_from_cstr(text)) : json_null();
}

/* Reads the content of a delivered message that may have a calendar part. The result is empty for a
 * message that a client has appended or copied, or whose structure names no calendar. */
static struct error *read_candidate(struct op *op, struct mail_store *store,
	struct account_id account, const struct log_item *item, struct slice *ret_content)
{
	struct message message;
	struct message_summary summary;
	struct slice envelope;
	*ret_content = SLICE_NONE;
	if (item->row.first_uid)
		return NULL;
	TRY(message_row_decode(op, item->uid,
		row_encode_in(&op->arena, &mailbox_message_row, &item->row), &message));
	TRY(message_smtp_envelope_get(op, store, &message, &envelope));
	if (!envelope.len)
		return NULL;
	TRY(message_summary_get(op, store, account, &message, &summary));
	if (!mentions(summary.bodystructure, SLICE("calendar")) &&
		!mentions(summary.bodystructure, SLICE("ics")))
		return NULL;
	return message_content(op, store, &message, 0, SIZE_MAX, ret_content);
}

struct error *webhook_add_calendars(struct op *op, struct mail_store *store,
	struct account_id account, const struct log_item *item, json_t *mailbox, json_t *changes)
{
	struct calendar_part parts[CALENDAR_PARTS_MAX];
	struct slice content;
	struct header_field path = {0};
	struct error *err = read_candidate(op, store, account, item, &content);
	/* ERR_NOT_FOUND is no error, because the message may have been purged since its
	 * delivery. */
	if (err || !content.len)
		return err && err->kind != ERR_NOT_FOUND ? err : NULL;
	size_t count;
	TRY(calendar_parts_find(op, content, parts, &count));
	struct slice sender = header_find(content, SLICE("Return-Path"), &path)
				      ? slice_trim(path.value)
				      : SLICE("<>");
	for (const struct calendar_part *part = parts; part < parts + count; part++)
		json_array_append_new(changes,
			json_pack("{s:s, s:O, s:s, s:o, s:o, s:o, s:i, s:o, s:o, s:o}", "event",
				"calendar", "mailbox", mailbox, "message",
				uuid_text(&op->arena, item->row.message_id), "sender",
				webhook_text(slice_range(sender, 1, sender.len - 1)), "method",
				optional(part->method), "ical_uid", optional(part->uid), "sequence",
				part->sequence, "recurrence_id", optional(part->recurrence_id),
				"dtstamp", optional(part->dtstamp), "ical",
				webhook_text(part->text)));
	return NULL;
}
