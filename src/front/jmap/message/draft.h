#pragma once

/* Composes a message from the Email object of a creation (RFC 8621 section 4.6). */

#include "base/buf.h"
#include "front/jmap/blob/blob.h"

/* jmap_blob_find(), or a test's substitute. */
typedef struct error *(*blob_finder)(struct jmap_call *call, struct account_id account,
	const char *blob_id, struct jmap_blob *ret_blob);

/* Fails with invalidProperties, blobNotFound or tooLarge. `out` must be in an arena other than the
 * operation's. The call leaves mailboxIds, keywords and receivedAt to the caller. */
MUST_CHECK struct error *draft_compose(
	struct jmap_call *call, json_t *email, blob_finder find, struct buf *out);
