/* The columns and the table of schema/restore_mark.h. */

#include "storage/schema/restore_mark.h"

ROW(restore_mark_row, restore_mark, COLUMN(restore_mark, run_id, COLUMN_UUID),
	COLUMN(restore_mark, run_number, COLUMN_U32), COLUMN(restore_mark, passes, COLUMN_U8),
	COLUMN(restore_mark, round, COLUMN_U64), COLUMN(restore_mark, position, COLUMN_BYTES));
ROW(store_state_row, store_state, COLUMN(store_state, stage, COLUMN_U8),
	COLUMN(store_state, id, COLUMN_UUID), COLUMN(store_state, run_number, COLUMN_U32));
ROW(store_need_row, store_need, COLUMN(store_need, since_us, COLUMN_U64));

const struct table restore_mark_table = {
	.name = "restore_mark",
	.id = 121,
	.kind = TABLE_PLAIN,
	.partition = {{"kind", KEY_U8}, {"data_center", KEY_BYTES}},
	.row_key = {[STORE_NEED] = {{"need", KEY_BYTES}}, [STORE_RELEASED] = {{"need", KEY_BYTES}}},
	.rows = {&restore_mark_row, &store_state_row, &store_need_row, &store_need_row},
};
