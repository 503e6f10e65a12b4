#pragma once

/* Decides whether an S3 bucket and prefix belong to this installation. Each installation that uses
 * the prefix has a marker object there, named by its id. The marker "unverified" says that the
 * store was adopted and may hold objects of an installation that writes no marker. The
 * marker "copy-of-ID" says that a copy of that installation has filled it, and that no node has
 * served from it yet. */

#include "storage/blob/blob.h"

/* Borrows the engine and the store, which blob_s3_open returned. */
struct blob_owner *blob_owner_new(struct blob_store *s3, struct engine *engine);
void blob_owner_free(struct blob_owner *owner);

/* Writes this installation's marker if it is missing and the store is empty or has objects that
 * our rows refer to. ERR_INVALID: the store is another installation's. Updates the health findings.
 * Each request gets its own deadline. `is_stopping` may be NULL. One thread at a time. */
MUST_CHECK struct error *blob_owner_claim(
	struct op *op, struct blob_owner *owner, const _Atomic bool *is_stopping);

/* Returns false if the next claim may clear a health finding, or has other work to do. Only the
 * thread that claims may call it. */
bool blob_owner_is_settled(const struct blob_owner *owner);

/* As blob_owner_claim(), for the target of a copy from the installation `source`. It also takes the
 * store over from an earlier copy of that installation, unless a node has served from it. */
MUST_CHECK struct error *blob_owner_claim_for_copy(
	struct op *op, struct blob_owner *owner, struct uuid source);

/* Removes the "copy-of-ID" marker. A node that serves mail calls this after a successful claim, in
 * the same thread. */
MUST_CHECK struct error *blob_owner_end_copy(struct op *op, struct blob_owner *owner);

/* After a successful claim, verifies the next page of an adopted store against the rows, and
 * removes the marker "unverified" after the last one. If *ret_more is set, call again without
 * waiting. Use the same thread as for blob_owner_claim(). */
MUST_CHECK struct error *blob_owner_verify(struct op *op, struct blob_owner *owner, bool *ret_more);

/* Records the operator's statement that an adopted store holds no other installation's objects.
 * NULL is allowed. Any thread. */
MUST_CHECK struct error *blob_owner_trust(struct op *op, struct blob_owner *owner);

/* Has this installation claimed the store? Any thread. */
MUST_CHECK struct error *blob_owner_has_marker(
	struct op *op, struct blob_owner *owner, bool *ret_has);

/* Does any row refer to the content? Any thread. */
MUST_CHECK struct error *blob_has_rows(
	struct op *op, struct engine *engine, struct blob_id blob, bool *ret_is);
