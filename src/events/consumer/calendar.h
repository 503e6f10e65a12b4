#pragma once

/* Finds the iCalendar parts of a message. Pure. */

#include "base/op.h"

#define CALENDAR_PARTS_MAX 10
#define CALENDAR_BYTES_MAX MIB(1)

struct calendar_part {
	struct slice text; /* UTF-8 */
	/* Properties of the first event, to-do or journal entry, as iCalendar text; NULL if absent.
	 */
	const char *method, *uid, *recurrence_id, *dtstamp;
	int sequence;
};

/* Leaves out parts that are too large, are no calendar, or repeat an earlier part. */
size_t calendar_parts_find(struct arena *arena, struct slice message,
	struct calendar_part ret_parts[static CALENDAR_PARTS_MAX]);
