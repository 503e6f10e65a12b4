#pragma once

/* Saved copies of a user's calendars and contacts, from feature level 9 on. The partition is the
 * account. The server does not interpret the content. */

#include "storage/schema/keys.h"

enum calendar_copy_kind {
	CALENDAR_COPY,      /* keyed by time; written after its parts */
	CALENDAR_COPY_PART, /* keyed by time and offset */
	CALENDAR_ERASED,    /* the account is erased, so the calendar service must forget it too */
};

struct calendar_copy {
	uint64_t saved_us;
	uint64_t size_bytes;
};

struct calendar_copy_part {
	uint64_t saved_us;
	struct slice bytes;
};

struct calendar_erased {
	uint64_t erased_us;
};

extern const struct table calendar_copy_table;
extern const struct row_type calendar_copy_row, calendar_copy_part_row, calendar_erased_row;
