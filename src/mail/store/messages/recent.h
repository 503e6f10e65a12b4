#pragma once

/* Keeps each mailbox's \Recent marker (RFC 3501 2.3.2): the lowest UID that no session has claimed.
 * A claim changes only memory, and the background work stores it. On one node, a message is recent
 * to only one session. After a crash, or on another node, a message may be recent a second time.
 * Any thread. */

#include "mail/store/store.h"

/* Brings the node's copy of the marker up to date, unless everything below `uidnext` is known to be
 * claimed. */
MUST_CHECK struct error *recent_marker_load(
	struct op *op, struct mail_store *store, struct mailbox_id mailbox, uint32_t uidnext);

/* Returns the lowest UID that is still recent, according to the node's cached marker, or 1 if none
 * is cached. With `claims`, the snapshot's messages are recent to nobody else from now on. */
uint32_t recent_marker_take(struct mail_store *store, const struct snapshot *snapshot, bool claims);

/* Claims the messages below this UID. */
void recent_marker_raise(struct mail_store *store, const struct snapshot *snapshot, uint32_t uid);

/* Whether the node has a copy of the marker. */
bool recent_marker_is_loaded(struct mail_store *store, struct mailbox_id mailbox);

/* Counts the messages that no session has claimed. */
MUST_CHECK struct error *mailbox_count_recent(struct op *op, struct mail_store *store,
	struct account_id account, const struct mailbox_status *status, uint32_t *ret_count);

/* ---- For the store itself ---- */

struct recent_markers *recent_markers_new(void);
void recent_markers_free(struct recent_markers *markers);

/* Stores the markers that have moved. After an error they stay pending. */
MUST_CHECK struct error *recent_markers_flush(struct op *op, struct mail_store *store);

/* Adds the removal of a deleted mailbox's marker. */
void recent_marker_remove(struct mutations *out, struct mailbox_id mailbox, uint64_t version);
