#pragma once

/* Large ranges of UIDs that a mailbox has never assigned. Kept UIDs can be spread over all 32 bits,
 * and whoever reads a mailbox's rows by UID ranges would otherwise read half a million buckets. The
 * list need not be complete. Pure. */

#include "mail/model/uid_set.h"

/* Adds `first` to `last`, which must lie above the others. Small gaps are not worth listing. */
struct slice uid_gaps_add(struct arena *arena, struct slice gaps, uint32_t first, uint32_t last);

/* `uid`, or the first UID behind the gap that it is in. */
uint64_t uid_after_gaps(struct slice gaps, uint64_t uid);

/* Adds the UIDs from `first` to `last` that are in no gap. */
void uid_set_add_without_gaps(
	struct uid_set *set, struct slice gaps, uint32_t first, uint32_t last);
