#pragma once

/* A bounded, thread-safe queue of notifications to send. It holds at most one per account: a newer
 * one replaces the queued one. A notification that does not fit is dropped, counted, and remembered
 * as a gap. */

#include "base/hash_map.h"
#include "base/sync.h"
#include "storage/bus/bus.h"

struct queued_notification {
	struct bus_notification hint;
	uint64_t origin; /* identifies the sender; opaque to the outbox */
};

struct outbox {
	struct mutex lock;       /* guards the fields below */
	struct hash_map waiting; /* account -> struct waiting_entry */
	struct waiting_entry *first, **end;
	size_t most;
	bool has_gap;
};

void outbox_init(struct outbox *outbox, size_t most);
void outbox_done(struct outbox *outbox);

/* Returns true if the queue was empty, in which case the caller must wake the sender. */
bool outbox_put(struct outbox *outbox, const struct queued_notification *entry);

/* Removes the oldest entries, up to the limit, and returns their number. */
size_t outbox_take(struct outbox *outbox, struct queued_notification *ret_entries, size_t most);

size_t outbox_count(struct outbox *outbox);

/* Records that a notification was lost after it left the queue. */
void outbox_record_gap(struct outbox *outbox);

/* Returns whether any notification was dropped since the last call. */
bool outbox_take_gap(struct outbox *outbox);
