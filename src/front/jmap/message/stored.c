/* Reads stored Emails from their summaries where those suffice, and else from their content. */

#include "front/jmap/message/stored.h"

#include "base/metric.h"
#include "format/header.h"
#include "mail/store/content/parts.h"

METRIC_COUNTER(content_reads, "jmap_content_reads_total",
	"Messages whose content Email/get or SearchSnippet/get had to read");

static struct error *find_details(
	struct jmap_call *call, const struct selection *selection, struct stored_emails *emails)
{
	struct arena *arena = &call->op->arena;
	bool reads_content = selection->needs_header || selection->needs_body;
	if (!selection->needs_details && (!selection->needs_list_fields || reads_content)) {
		emails->details = ARENA_ARRAY(arena, struct message_details, emails->count + 1);
		return NULL;
	}
	const struct message **rows = ARENA_ARRAY(arena, const struct message *, emails->count + 1);
	for (size_t i = 0; i < emails->count; i++)
		rows[i] = &emails->items[i]->row;
	return message_details_find_many(
		call->op, call->service->store, rows, emails->count, &emails->details);
}

struct error *stored_emails_find(struct jmap_call *call, const json_t *ids,
	const struct selection *selection, struct stored_emails *ret_emails)
{
	const size_t count = json_array_size(ids);
	struct message_id *parsed = ARENA_ARRAY(&call->op->arena, struct message_id, count + 1);
	struct jmap_email *found;
	*ret_emails = (struct stored_emails){
		.items = ARENA_ARRAY(&call->op->arena, const struct jmap_email *, count + 1),
		.not_found = jmap_keep(call, json_array())};
	for (size_t i = 0; i < count; i++)
		if (!jmap_id_parse(
			    json_string_value(json_array_get(ids, i)), JMAP_EMAIL, &parsed[i].uuid))
			parsed[i] = (struct message_id){0};
	TRY(jmap_emails_find(call, call->account, parsed, count, &found, &ret_emails->state));
	for (size_t i = 0; i < count; i++) {
		if (found[i].is_found)
			ret_emails->items[ret_emails->count++] = &found[i];
		else
			jmap_add(ret_emails->not_found, json_incref(json_array_get(ids, i)));
	}
	return find_details(call, selection, ret_emails);
}

static enum part_use least_use(const struct selection *selection)
{
	if (selection->fetches_all)
		return PART_ATTACHED_TEXT;
	return selection->fetches_text || selection->fetches_html ? PART_TEXT : PART_NEVER_LEFT_OUT;
}

static bool needs_content(const struct selection *selection, const struct message_details *details)
{
	return selection->needs_body || selection->needs_header ||
	       (selection->needs_details && !details->is_found) ||
	       (selection->needs_list_fields &&
		       !(details->is_found && details->summary.list_fields.len));
}

void stored_emails_read_ahead(const struct stored_emails *emails, const struct selection *selection,
	struct read_ahead *ahead)
{
	for (size_t i = 0; i < emails->count; i++)
		if (needs_content(selection, &emails->details[i]))
			read_ahead_add(ahead, &emails->items[i]->row, 1);
}

struct error *stored_email_load(struct jmap_call *call, const struct selection *selection,
	const struct stored_emails *emails, size_t index, struct email_source *ret_source)
{
	const struct message_details *details = &emails->details[index];
	const struct message *row = &emails->items[index]->row;
	*ret_source = (struct email_source){.stored = emails->items[index],
		.header = details->is_found ? details->summary.list_fields : SLICE_NONE,
		.details = details->summary};
	bool lacks_details = selection->needs_details && !details->is_found;
	bool needs_all = selection->needs_body || lacks_details;
	if (!needs_content(selection, details))
		return NULL;
	metric_add(&content_reads, 1);
	struct slice *bytes = &ret_source->content.bytes;
	if (needs_all || !row->header_length)
		TRY(message_abridged(call->op, call->service->store, row,
			lacks_details ? PART_ATTACHED_TEXT : least_use(selection),
			&ret_source->content));
	else
		TRY(message_content(
			call->op, call->service->store, row, 0, row->header_length, bytes));
	ret_source->header = slice_range(*bytes, 0, header_length(*bytes));
	return lacks_details ? mime_summarise(call->op, *bytes, &ret_source->details) : NULL;
}
