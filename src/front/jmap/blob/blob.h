#pragma once

/* Blobs (RFC 8620 section 6): uploads, messages and the decoded parts of either. */

#include "base/setting.h"
#include "front/jmap/blob/blob_id.h"
#include "front/jmap/core/call.h"
#include "mail/store/content/download.h"

extern const struct setting jmap_blob_settings[];

/* ---- Outside a request. ERR_NOT_FOUND: the user has no such account, or no such blob. ---- */

/* Stores the content durably. ERR_LIMIT: it exceeds maxSizeUpload. */
MUST_CHECK struct error *jmap_blob_upload(struct op *op, const struct jmap_service *service,
	const struct jmap_user *user, struct account_id account, struct slice content,
	const char **ret_blob_id);

/* Returns the bytes or, for a large message and its parts, a download. The other result is
 * empty. */
MUST_CHECK struct error *jmap_blob_read(struct op *op, const struct jmap_service *service,
	const struct jmap_user *user, struct account_id account, const char *blob_id,
	struct slice *ret_bytes, struct download *ret_download);

/* ---- In a method. Creation ids are resolved. ERR_NOT_FOUND: the user has no such blob. ---- */

MUST_CHECK struct error *jmap_blob_get(struct jmap_call *call, struct account_id account,
	const char *blob_id, struct slice *ret_bytes);

/* A blob that the user may read. */
struct jmap_blob {
	const char *id;
	struct jmap_blob_id parsed;
	/* The blob's source is one of these three members. */
	const struct message *message;
	struct blob_id upload;
	struct slice bytes;

	uint64_t upload_size;
	struct slice upload_sha256;
};

/* These two functions are the steps of jmap_blob_get(). jmap_blob_load() only reads content, so the
 * caller may release what it allocates. */
MUST_CHECK struct error *jmap_blob_find(struct jmap_call *call, struct account_id account,
	const char *blob_id, struct jmap_blob *ret_blob);
MUST_CHECK struct error *jmap_blob_load(
	struct jmap_call *call, const struct jmap_blob *blob, struct slice *ret_bytes);
