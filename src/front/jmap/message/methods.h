#pragma once

/* The methods that read or make the content of messages and blobs. */

#include "front/jmap/core/call.h"

#define JMAP_BODY_ARGUMENTS                                                          \
	"bodyProperties fetchTextBodyValues fetchHTMLBodyValues fetchAllBodyValues " \
	"maxBodyValueBytes"

MUST_CHECK struct error *jmap_email_get(struct jmap_call *call);
MUST_CHECK struct error *jmap_email_parse(struct jmap_call *call);
MUST_CHECK struct error *jmap_email_import(struct jmap_call *call);
MUST_CHECK struct error *jmap_snippet_get(struct jmap_call *call);
MUST_CHECK struct error *jmap_blob_copy(struct jmap_call *call);

/* maxSizeAttachmentsPerEmail. A created message may be as large as an upload, and base64 takes 137%
 * of the size. */
static inline uint64_t jmap_attachment_bytes_max(void)
{
	return jmap_limits.upload_bytes / 10 * 7;
}

/* The `create` function of Email/set, for struct jmap_setter. It does not use the context. */
MUST_CHECK struct error *jmap_email_create(
	struct jmap_call *call, void *context, json_t *object, json_t *report);
