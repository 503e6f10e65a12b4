#pragma once

/* The cache of mailbox snapshots. */

#include "mail/store/mailbox.h"

extern uint64_t snapshot_cache_bytes;

/* Caches the snapshots of the small ones among these mailboxes, with one read of the store. It
 * repairs nothing, so mailbox_snapshot() may succeed even if this call has failed. */
MUST_CHECK struct error *snapshots_read_ahead(struct op *op, struct mail_store *store,
	struct account_id account, const struct mailbox_id *mailboxes, size_t count);
