/* The columns and the table of schema/clone_state.h. */

#include "storage/schema/clone_state.h"

ROW(standing_row, standing, COLUMN(standing, revision, COLUMN_U64),
	COLUMN(standing, duties, COLUMN_U8), COLUMN(standing, name, COLUMN_BYTES),
	COLUMN(standing, copy, COLUMN_U8), COLUMN(standing, reason, COLUMN_BYTES),
	COLUMN(standing, destinations, COLUMN_BYTES), COLUMN(standing, sign, COLUMN_U8),
	COLUMN(standing, behind_version, COLUMN_U64), COLUMN(standing, count, COLUMN_U64),
	COLUMN(standing, nonce, COLUMN_U64), COLUMN(standing, leap, COLUMN_U8),
	COLUMN(standing, leapt_to, COLUMN_U64), COLUMN(standing, notes_from, COLUMN_U64),
	COLUMN(standing, site_since_us, COLUMN_U64), COLUMN(standing, renewed_us, COLUMN_U64),
	COLUMN(standing, renewed_count, COLUMN_U64));

const struct table standing_table = {
	.name = "standing",
	.id = 212,
	.kind = TABLE_CAS,
	.partition = {{"number", KEY_U8}, {"data_center", KEY_BYTES}},
	.static_row = &standing_row,
	.condition_columns = 1,
	.has_home = true,
};
