/* Reads the arguments that Email/get and Email/parse share. */

#include "front/jmap/message/selection.h"

#include "format/list_fields.h"

#define PROPERTIES_MAX 200

/* Both tables end with NULL, at the index of the header properties. */
static const char *const email_names[] = {
	[EMAIL_ID] = "id",
	[EMAIL_BLOB_ID] = "blobId",
	[EMAIL_THREAD_ID] = "threadId",
	[EMAIL_MAILBOX_IDS] = "mailboxIds",
	[EMAIL_KEYWORDS] = "keywords",
	[EMAIL_SIZE] = "size",
	[EMAIL_RECEIVED_AT] = "receivedAt",
	[EMAIL_HAS_ATTACHMENT] = "hasAttachment",
	[EMAIL_PREVIEW] = "preview",
	[EMAIL_HEADERS] = "headers",
	[EMAIL_BODY_STRUCTURE] = "bodyStructure",
	[EMAIL_BODY_VALUES] = "bodyValues",
	[EMAIL_TEXT_BODY] = "textBody",
	[EMAIL_HTML_BODY] = "htmlBody",
	[EMAIL_ATTACHMENTS] = "attachments",
	[EMAIL_HEADER] = NULL,
};

static const char *const part_names[] = {
	[PART_ID] = "partId",
	[PART_BLOB_ID] = "blobId",
	[PART_SIZE] = "size",
	[PART_HEADERS] = "headers",
	[PART_NAME] = "name",
	[PART_TYPE] = "type",
	[PART_CHARSET] = "charset",
	[PART_DISPOSITION] = "disposition",
	[PART_CID] = "cid",
	[PART_LANGUAGE] = "language",
	[PART_LOCATION] = "location",
	[PART_SUB_PARTS] = "subParts",
	[PART_HEADER] = NULL,
};

static struct error *read_properties(struct jmap_call *call, const char *argument,
	const char *const *names, const char *defaults, struct properties *ret_properties)
{
	json_t *given = NULL;
	TRY(jmap_argument_strings(call, argument, &given));
	given = given ? given : jmap_keep(call, jmap_words(defaults));
	size_t count = json_array_size(given);
	if (count > PROPERTIES_MAX)
		return jmap_fail(call, "invalidArguments", "%s can have at most %d entries",
			argument, PROPERTIES_MAX);
	struct property *items = ARENA_ARRAY(&call->op->arena, struct property, count + 1);
	for (size_t i = 0; i < count; i++) {
		struct property *p = &items[i];
		p->name = json_string_value(json_array_get(given, i));
		while (names[p->kind] && strcmp(names[p->kind], p->name) != 0)
			p->kind++;
		if (!names[p->kind] &&
			!header_property_parse(p->name, names == email_names, &p->header))
			return jmap_fail(call, "invalidArguments",
				"Unknown property, or a form that the field does not allow: %s",
				p->name);
	}
	*ret_properties = (struct properties){items, count};
	return NULL;
}

static void note_needs(struct selection *selection, const struct property *property)
{
	if (property->kind == EMAIL_HEADER) {
		const struct section section = {.text = SECTION_FIELDS,
			.fields = &property->header.field,
			.field_count = 1};
		bool is_listed = list_fields_cover(&section);
		selection->needs_list_fields |= is_listed;
		selection->needs_header |= !is_listed;
	} else if (property->kind > EMAIL_HEADERS) {
		selection->needs_body |= property->kind != EMAIL_BODY_VALUES ||
					 selection->fetches_text || selection->fetches_html ||
					 selection->fetches_all;
	} else {
		selection->needs_header |= property->kind == EMAIL_HEADERS;
		selection->needs_details |=
			property->kind == EMAIL_HAS_ATTACHMENT || property->kind == EMAIL_PREVIEW;
	}
}

struct error *selection_read(
	struct jmap_call *call, const char *defaults, struct selection *ret_selection)
{
	struct selection s = {0};
	TRY(read_properties(call, "properties", email_names, defaults, &s.email));
	TRY(read_properties(call, "bodyProperties", part_names,
		"partId blobId size name type charset disposition cid language location", &s.part));
	TRY(jmap_argument_bool(call, "fetchTextBodyValues", &s.fetches_text));
	TRY(jmap_argument_bool(call, "fetchHTMLBodyValues", &s.fetches_html));
	TRY(jmap_argument_bool(call, "fetchAllBodyValues", &s.fetches_all));
	TRY(jmap_argument_unsigned(call, "maxBodyValueBytes", &s.value_bytes_max));
	for (size_t i = 0; i < s.email.count; i++)
		note_needs(&s, &s.email.items[i]);
	*ret_selection = s;
	return NULL;
}
