#pragma once

/* Makes Email objects. */

#include "format/summary.h"
#include "front/jmap/mail/emails.h"
#include "front/jmap/message/selection.h"
#include "format/part_map.h"

/* The members that the selection does not need may be empty. */
struct email_source {
	const struct jmap_email *stored; /* NULL: the Email is a parsed blob */
	const char *blob_id;
	struct slice header; /* the whole header, or only its list fields */
	struct abridged content;
	struct message_summary details;
};

/* Fails with requestTooLarge if the response needs too much memory. The caller must release the
 * object. */
MUST_CHECK struct error *email_render(struct jmap_call *call, const struct selection *selection,
	const struct email_source *source, json_t **ret_email);
