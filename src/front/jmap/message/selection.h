#pragma once

/* What a call of Email/get or Email/parse asks for. */

#include "front/jmap/core/call.h"
#include "front/jmap/message/header_property.h"

/* The properties are ordered by how much must be read for them. */
enum email_property {
	EMAIL_ID,
	EMAIL_BLOB_ID,
	EMAIL_THREAD_ID,
	EMAIL_MAILBOX_IDS,
	EMAIL_KEYWORDS,
	EMAIL_SIZE,
	EMAIL_RECEIVED_AT,
	EMAIL_HAS_ATTACHMENT,
	EMAIL_PREVIEW,
	EMAIL_HEADERS,
	EMAIL_BODY_STRUCTURE,
	EMAIL_BODY_VALUES,
	EMAIL_TEXT_BODY,
	EMAIL_HTML_BODY,
	EMAIL_ATTACHMENTS,
	EMAIL_HEADER,
};

enum part_property {
	PART_ID,
	PART_BLOB_ID,
	PART_SIZE,
	PART_HEADERS,
	PART_NAME,
	PART_TYPE,
	PART_CHARSET,
	PART_DISPOSITION,
	PART_CID,
	PART_LANGUAGE,
	PART_LOCATION,
	PART_SUB_PARTS,
	PART_HEADER,
};

struct property {
	const char *name;
	unsigned kind; /* enum email_property or enum part_property */
	struct header_property header;
};

struct properties {
	struct property *items;
	size_t count;
};

struct selection {
	struct properties email, part;
	bool fetches_text, fetches_html, fetches_all;
	uint64_t value_bytes_max; /* 0: no limit */
	/* The data that the selected properties need. */
	bool needs_details, needs_list_fields, needs_header, needs_body;
};

#define EMAIL_CONTENT_DEFAULTS                                                         \
	"messageId inReplyTo references sender from to cc bcc replyTo subject sentAt " \
	"hasAttachment "                                                               \
	"preview bodyValues textBody htmlBody attachments"

/* `defaults` has the default properties of an Email, separated by spaces. */
MUST_CHECK struct error *selection_read(
	struct jmap_call *call, const char *defaults, struct selection *ret_selection);
