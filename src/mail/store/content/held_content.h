#pragma once

/* Content that belongs to something other than a mailbox message, such as queued mail or an upload.
 * A hold protects it from orphan collection. Held content is never shared: delivering it to a
 * mailbox stores it again. */

#include "mail/store/store.h"

/* Stores the content durably, and adds its hold to `rows`. The owner must write `rows`, together
 * with its own rows, within an hour. Until then the grace period protects the content. The content
 * becomes an orphan if `rows` are never written, and also after `until_us`, unless that is 0. */
MUST_CHECK struct error *held_content_put(struct op *op, struct mail_store *store,
	struct slice content, uint64_t until_us, struct mutations *rows, struct blob_id *ret_id);

/* Ends the hold and leaves the content to garbage collection, because a backup that is under way
 * may still need it. It can be repeated. */
MUST_CHECK struct error *held_content_release(
	struct op *op, struct mail_store *store, struct blob_id id);
MUST_CHECK struct error *held_contents_release(
	struct op *op, struct mail_store *store, const struct blob_id *ids, size_t count);

/* Like held_content_release(), for content that an account's head names. Only the account's home
 * collects it. */
MUST_CHECK struct error *held_contents_release_for(struct op *op, struct mail_store *store,
	struct account_id account, const struct blob_id *ids, size_t count);

/* Restores a hold that was released at `released_us`. */
MUST_CHECK struct error *held_content_keep(
	struct op *op, struct mail_store *store, struct blob_id id, uint64_t released_us);

/* Records that a read has found held content missing or damaged. The health check reports that for
 * an hour. */
void held_content_note_lost(void);
bool held_content_was_lost_lately(void);

/* Checks whether the content has a hold. A damaged hold counts as a hold that never expires. */
MUST_CHECK struct error *content_is_held(
	struct op *op, struct engine *engine, struct blob_id id, bool *ret_is_held);

/* Like content_is_held(), but asks every data centre, because a hold that was written during a
 * network partition may be in only one. */
MUST_CHECK struct error *content_is_held_anywhere(
	struct op *op, struct engine *engine, struct blob_id id, bool *ret_is_held);

/* Reads held content, and fails with ERR_CORRUPT unless it has `size` bytes. The size is the only
 * check if the object has no checksum metadata and its hold has no checksum. A `size` of UINT64_MAX
 * means unknown. */
MUST_CHECK struct error *held_content_read(struct op *op, struct mail_store *store,
	struct blob_id id, uint64_t size, struct slice *ret_bytes);

/* Reads the first 64 KiB of held content, to describe a message by its header. */
MUST_CHECK struct error *held_content_read_start(
	struct op *op, struct mail_store *store, struct blob_id id, struct slice *ret_bytes);

/* Returns the content's checksum, which its owner stores in its own row. */
struct slice held_content_checksum(struct arena *arena, struct slice bytes);

/* Verifies `bytes` against `sha256`, for an owner that has no hold and records the checksum itself.
 * An empty `sha256` always passes. */
MUST_CHECK struct error *held_content_verify(struct op *op, struct mail_store *store,
	struct blob_id id, struct slice bytes, struct slice sha256);
