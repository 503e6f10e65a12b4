#pragma once

/* Uploads the content of several messages concurrently, before an import or a restore appends them
 * one by one. An append of the same bytes to the same account then takes the upload over, and an
 * unused one is filed for garbage collection. See docs/design/distance.md. Any thread. */

#include "mail/store/mailbox.h"

/* Returns true if the content store is remote and takes parallel requests, so that uploading ahead
 * saves time. */
bool upload_ahead_is_worthwhile(const struct mail_store *store);

/* Uploads as many of the first AHEAD_BATCH contents as it can. The later appends upload the rest,
 * and report any failure. */
void upload_ahead(struct op *op, struct mail_store *store, struct account_id account,
	const struct slice *contents, size_t count, bool is_restore);

/* ---- For mail/store ---- */

/* Takes over a matching upload, if there is one. The caller must commit the blob or file it for
 * collection. *ret_begun_ns is when its upload began, by clock_boottime_ns(). */
bool upload_ahead_take(struct mail_store *store, struct account_id account, struct slice content,
	struct blob_id *ret_blob, uint64_t *ret_begun_ns);

/* Discards the uploads that are too old, or all uploads. Returns them as a `detail` for
 * gc_add_candidates(). */
struct slice upload_ahead_expire(struct arena *arena, struct mail_store *store, bool takes_all);
