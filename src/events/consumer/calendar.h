#pragma once

/* Finds the iCalendar parts of a message. Any thread. */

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

/* Leaves out parts that are too large, are no calendar, crash the parser, or repeat an earlier
 * part. ERR_UNAVAILABLE: the parser's process cannot start. */
MUST_CHECK struct error *calendar_parts_find(struct op *op, struct slice message,
	struct calendar_part ret_parts[static CALENDAR_PARTS_MAX], size_t *ret_count);

/* For the fuzz target: what the child does with a part, and what the server does with its output.
 */
MUST_CHECK struct error *calendar_parse(struct op *op, struct slice text, struct slice *ret_fields);
bool calendar_fields_decode(
	struct arena *arena, struct slice fields, struct calendar_part *ret_part);
