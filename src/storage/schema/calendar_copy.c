/* The columns and the table of schema/calendar_copy.h. */

#include "storage/schema/calendar_copy.h"

/* clang-format off */
ROW(calendar_copy_row, calendar_copy,
	COLUMN(calendar_copy, saved_us, COLUMN_U64),
	COLUMN(calendar_copy, size_bytes, COLUMN_U64));
ROW(calendar_copy_part_row, calendar_copy_part,
	COLUMN(calendar_copy_part, saved_us, COLUMN_U64),
	COLUMN(calendar_copy_part, bytes, COLUMN_BYTES));
ROW(calendar_erased_row, calendar_erased,
	COLUMN(calendar_erased, erased_us, COLUMN_U64));
/* clang-format on */

const struct table calendar_copy_table = {
	.name = "calendar_copy",
	.id = 242,
	.kind = TABLE_PLAIN,
	.partition = {{"account_id", KEY_UUID}},
	.row_key = {[CALENDAR_COPY] = {{"time", KEY_U64}},
		[CALENDAR_COPY_PART] = {{"time", KEY_U64}, {"start", KEY_U64}}},
	.rows = {&calendar_copy_row, &calendar_copy_part_row, &calendar_erased_row},
};
