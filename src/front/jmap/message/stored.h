#pragma once

/* Finds the Emails that a call names, and reads as little of them as it needs. */

#include "front/jmap/message/email_json.h"
#include "mail/store/content/read_ahead.h"
#include "mail/store/messages/details.h"

struct stored_emails {
	const struct jmap_email **items;
	struct message_details *details; /* one for each item */
	size_t count;
	json_t *not_found; /* the request owns it */
	const char *state;
};

MUST_CHECK struct error *stored_emails_find(struct jmap_call *call, const json_t *ids,
	const struct selection *selection, struct stored_emails *ret_emails);

/* Adds the Emails whose content stored_email_load() will read to the read-ahead cursor. */
void stored_emails_read_ahead(const struct stored_emails *emails, const struct selection *selection,
	struct read_ahead *ahead);

/* The caller sets blob_id, and may release what this allocates. */
MUST_CHECK struct error *stored_email_load(struct jmap_call *call,
	const struct selection *selection, const struct stored_emails *emails, size_t index,
	struct email_source *ret_source);
