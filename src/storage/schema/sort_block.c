/* The columns and the tables of schema/sort_block.h. */

#include "storage/schema/sort_block.h"

ROW(sort_block_row, sort_block, COLUMN(sort_block, entries, COLUMN_BYTES));

const struct table sort_block_table = {
	.name = "sort_block",
	.id = 140,
	.kind = TABLE_PLAIN,
	.partition = {{"block_id", KEY_UUID}},
	.rows = {&sort_block_row},
	.ttl_s = 30 * 86400,
};

ROW(sort_block_ref_row, sort_block_ref, COLUMN(sort_block_ref, mailbox_id, COLUMN_UUID));

const struct table sort_block_ref_table = {
	.name = "sort_block_ref",
	.id = 141,
	.kind = TABLE_PLAIN,
	.partition = {{"account_id", KEY_UUID}},
	.row_key = {{{"block_id", KEY_UUID}, {"lowest_id", KEY_UUID}, {"highest_id", KEY_UUID}}},
	.rows = {&sort_block_ref_row},
	.ttl_s = 31 * 86400, /* a reference must outlast its block */
	.has_many_deletes = true,
};
