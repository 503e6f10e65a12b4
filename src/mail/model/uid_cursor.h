#pragma once

/* Iterates over the members of a UID set in ascending order. A cursor starts as {0}. */

#include "mail/model/uid_set.h"

struct uid_cursor {
	size_t range;
	uint32_t next;
};

static inline bool uid_cursor_next(
	const struct uid_set *set, struct uid_cursor *cursor, uint32_t *ret_uid)
{
	if (cursor->range >= set->count)
		return false;
	const struct uid_range *range = &set->ranges[cursor->range];
	uint32_t uid = MAX_OF(cursor->next, range->first);
	*ret_uid = uid;
	if (uid == range->last)
		cursor->range++;
	cursor->next = uid == UINT32_MAX ? uid : uid + 1;
	return true;
}
