/* The columns and the table of schema/factor_change.h. */

#include "storage/schema/factor_change.h"

ROW(factor_change_row, factor_change, COLUMN(factor_change, at_us, COLUMN_U64),
	COLUMN(factor_change, before, COLUMN_TEXT));

const struct table factor_change_table = {
	.name = "factor_change",
	.id = 222,
	.kind = TABLE_PLAIN,
	.partition = {{"shard", KEY_U8}, {"number", KEY_U32}},
	.rows = {&factor_change_row},
};
