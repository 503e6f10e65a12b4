/* Email/get (RFC 8621 section 4.2). */

#include "front/jmap/core/get.h"
#include "front/jmap/message/methods.h"
#include "front/jmap/message/stored.h"

static struct error *add_email(struct jmap_call *call, const struct selection *selection,
	const struct stored_emails *emails, size_t index, json_t *list)
{
	const struct jmap_id blob_id =
		jmap_id_of(JMAP_MESSAGE_BLOB, emails->items[index]->row.id.uuid);
	struct email_source source;
	json_t *email;
	TRY(stored_email_load(call, selection, emails, index, &source));
	source.blob_id = blob_id.text;
	TRY(email_render(call, selection, &source, &email));
	jmap_add(list, email);
	return NULL;
}

struct error *jmap_email_get(struct jmap_call *call)
{
	struct selection selection;
	struct stored_emails emails;
	json_t *ids;
	TRY(selection_read(call,
		"blobId threadId mailboxIds keywords size receivedAt " EMAIL_CONTENT_DEFAULTS,
		&selection));
	TRY(jmap_get_ids(call, &ids));
	if (!ids)
		TRY(jmap_emails_list(call, &ids));
	TRY(stored_emails_find(call, ids, &selection, &emails));
	json_auto_t *list = json_array();
	READ_AHEAD(ahead, call->service->store, AHEAD_STARTS);
	stored_emails_read_ahead(&emails, &selection, &ahead);
	for (size_t i = 0; i < emails.count; i++) {
		struct arena_mark mark = arena_mark(&call->op->arena);
		TRY(op_release(call->op, mark, add_email(call, &selection, &emails, i, list)));
	}
	jmap_put(call->result, "state", json_string(emails.state));
	jmap_put(call->result, "list", json_incref(list));
	jmap_put(call->result, "notFound", json_incref(emails.not_found));
	return NULL;
}
