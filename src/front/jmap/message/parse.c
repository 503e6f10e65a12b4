/* Email/parse (RFC 8621 section 4.9). */

#include "format/header.h"
#include "front/jmap/blob/blob.h"
#include "front/jmap/core/get.h"
#include "front/jmap/message/email_json.h"
#include "front/jmap/message/import.h"
#include "front/jmap/message/methods.h"

/* *ret_email stays NULL if the blob is not a message. */
static struct error *render_blob(struct jmap_call *call, const struct selection *selection,
	const struct jmap_blob *blob, json_t **ret_email)
{
	struct email_source source = {.blob_id = blob->id};
	TRY(jmap_blob_load(call, blob, &source.content.bytes));
	/* A message at the maximum depth is not parsed, because its parts could have no blob
	 * ids. */
	if (blob->parsed.step_count == JMAP_BLOB_STEPS_MAX ||
		!looks_like_message(source.content.bytes))
		return NULL;
	source.header = slice_range(source.content.bytes, 0, header_length(source.content.bytes));
	if (selection->needs_details)
		TRY(mime_summarise(call->op, source.content.bytes, &source.details));
	return email_render(call, selection, &source, ret_email);
}

static struct error *parse_blob(struct jmap_call *call, const struct selection *selection,
	const char *id, json_t **ret_email)
{
	struct jmap_blob blob;
	TRY(jmap_blob_find(call, call->account, id, &blob));
	struct arena_mark mark = arena_mark(&call->op->arena);
	return op_release(call->op, mark, render_blob(call, selection, &blob, ret_email));
}

static void put_unless_empty(struct jmap_call *call, const char *name, json_t *value)
{
	bool is_empty = !json_array_size(value) && !json_object_size(value);
	jmap_put(call->result, name, is_empty ? json_null() : json_incref(value));
}

struct error *jmap_email_parse(struct jmap_call *call)
{
	struct selection selection;
	json_t *ids = NULL;
	TRY(selection_read(call, EMAIL_CONTENT_DEFAULTS, &selection));
	TRY(jmap_argument_strings(call, "blobIds", &ids));
	if (!ids)
		return jmap_fail(call, "invalidArguments", "blobIds is required");
	TRY(jmap_get_check_count(call, json_array_size(ids)));
	json_auto_t *parsed = json_object(), *seen = json_object();
	json_auto_t *not_parsable = json_array(), *not_found = json_array();
	for (size_t i = 0; i < json_array_size(ids); i++) {
		const char *id = json_string_value(json_array_get(ids, i));
		json_t *email = NULL;
		if (json_object_get(seen, id))
			continue;
		jmap_put(seen, id, json_true());
		struct error *err = parse_blob(call, &selection, id, &email);
		if (err && err->kind != ERR_NOT_FOUND)
			return err;
		if (email)
			jmap_put(parsed, id, email);
		else
			jmap_add(err ? not_found : not_parsable, json_string(id));
	}
	put_unless_empty(call, "parsed", parsed);
	put_unless_empty(call, "notParsable", not_parsable);
	put_unless_empty(call, "notFound", not_found);
	return NULL;
}
