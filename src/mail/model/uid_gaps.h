#pragma once

/* Large ranges of UIDs that a mailbox has never assigned. UIDs that are kept from another server
 * can be spread over all 32 bits. Without this list, a reader of the mailbox's rows by UID ranges
 * could have to read half a million buckets. The list need not be complete. The functions are
 * pure. */

#include "mail/model/uid_set.h"

/* Adds the gap from `first` to `last`, which must lie above all listed gaps. A small gap is
 * ignored. */
struct slice uid_gaps_add(struct arena *arena, struct slice gaps, uint32_t first, uint32_t last);

/* Returns the first UID after the gap that contains `uid`, or `uid` itself if it is in no gap. */
uint64_t uid_after_gaps(struct slice gaps, uint64_t uid);

/* Adds the UIDs from `first` to `last` that are in no gap. */
void uid_set_add_without_gaps(
	struct uid_set *set, struct slice gaps, uint32_t first, uint32_t last);
