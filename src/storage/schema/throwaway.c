/* Columns and table of schema/throwaway.h. */

#include "storage/schema/throwaway.h"

/* clang-format off */
ROW(throwaway_row, throwaway,
	COLUMN(throwaway, note, COLUMN_TEXT),
	COLUMN(throwaway, created_us, COLUMN_U64));
/* clang-format on */

const struct table throwaway_table = {
	.name = "throwaway",
	.id = 236,
	.kind = TABLE_PLAIN,
	.partition = {{"account_id", KEY_UUID}},
	.row_key = {{{"address", KEY_BYTES}}},
	.rows = {&throwaway_row},
	.is_global = true,
};
