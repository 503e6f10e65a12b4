/* Puts the selected properties of a message together. */

#include "front/jmap/message/email_json.h"

#include "front/jmap/message/body_json.h"

/* The limit applies to all Emails of one response together. */
#define RESPONSE_BYTES_MAX ((int64_t)MIB(128))

static json_t *metadata_json(const struct jmap_email *email, unsigned kind)
{
	if (!email)
		return json_null();
	if (kind == EMAIL_ID)
		return jmap_id_json(JMAP_EMAIL, email->row.id.uuid);
	if (kind == EMAIL_THREAD_ID)
		return jmap_id_json(JMAP_THREAD, email->row.thread_id);
	if (kind == EMAIL_RECEIVED_AT)
		return jmap_utc_date((int64_t)email->row.internal_date_us / 1000000);
	return json_incref(kind == EMAIL_KEYWORDS ? email->keywords : email->mailbox_ids);
}

static json_t *property_json(const struct email_source *source, const struct body_view *view,
	struct header_fields fields, const struct property *property)
{
	switch ((enum email_property)property->kind) {
	case EMAIL_BLOB_ID:
		return json_string(source->blob_id);
	case EMAIL_SIZE:
		return json_integer((json_int_t)(source->stored ? source->stored->row.size
								: source->content.bytes.len));
	case EMAIL_HAS_ATTACHMENT:
		return json_boolean(source->details.has_attachment);
	case EMAIL_PREVIEW:
		return rendered_text(view->rendering, source->details.preview);
	case EMAIL_HEADERS:
		return header_fields_json(view->rendering, fields);
	case EMAIL_HEADER:
		return header_property_json(view->rendering, fields, &property->header);
	case EMAIL_BODY_STRUCTURE:
		return body_part_json(view, &view->body->root);
	case EMAIL_BODY_VALUES:
		return body_values_json(view);
	case EMAIL_TEXT_BODY:
		return body_parts_json(view, &view->body->text);
	case EMAIL_HTML_BODY:
		return body_parts_json(view, &view->body->html);
	case EMAIL_ATTACHMENTS:
		return body_parts_json(view, &view->body->attachments);
	case EMAIL_ID:
	case EMAIL_THREAD_ID:
	case EMAIL_MAILBOX_IDS:
	case EMAIL_KEYWORDS:
	case EMAIL_RECEIVED_AT:
		break;
	}
	return metadata_json(source->stored, property->kind);
}

struct error *email_render(struct jmap_call *call, const struct selection *selection,
	const struct email_source *source, json_t **ret_email)
{
	struct arena *arena = &call->op->arena;
	int64_t *spent = jmap_rendered_bytes(call);
	struct rendering rendering = {arena, RESPONSE_BYTES_MAX - *spent};
	const struct body_view view = {&rendering, selection,
		selection->needs_body ? body_read(arena, source->content.bytes) : NULL,
		source->blob_id, &source->content};
	const struct header_fields fields = header_fields_read(arena, source->header);
	json_t *email = json_object();
	if (source->stored)
		jmap_put(email, "id", metadata_json(source->stored, EMAIL_ID));
	for (size_t i = 0; i < selection->email.count; i++) {
		const struct property *property = &selection->email.items[i];
		if (!json_object_get(email, property->name) &&
			rendering_spend(&rendering, strlen(property->name)))
			jmap_put(email, property->name,
				property_json(source, &view, fields, property));
	}
	*spent = RESPONSE_BYTES_MAX - rendering.bytes_left;
	if (rendering.bytes_left >= 0) {
		*ret_email = email;
		return NULL;
	}
	json_decref(email);
	return op_fail(call->op, ERR_LIMIT,
		"The response is too large; ask for fewer Emails or set maxBodyValueBytes");
}
