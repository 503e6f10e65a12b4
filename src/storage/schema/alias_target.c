/* The columns and the table of schema/alias_target.h. */

#include "storage/schema/alias_target.h"

ROW(alias_target_row, alias_target, COLUMN(alias_target, unused, COLUMN_U8));

const struct table alias_target_table = {
	.name = "alias_target",
	.id = 246,
	.kind = TABLE_PLAIN,
	.partition = {{"local_part_hash", KEY_U64}},
	.row_key = {{{"name", KEY_BYTES}}},
	.rows = {&alias_target_row},
	.is_global = true,
};
