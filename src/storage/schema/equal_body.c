/* The columns and the tables of schema/equal_body.h. */

#include "storage/schema/equal_body.h"

/* clang-format off */
ROW(equal_body_row, equal_body,
	COLUMN(equal_body, blob_id, COLUMN_UUID),
	COLUMN(equal_body, joins, COLUMN_U32));

ROW(body_saving_row, body_saving,
	COLUMN(body_saving, bytes, COLUMN_U64));
/* clang-format on */

const struct table equal_body_table = {
	.name = "equal_body",
	.id = 210,
	.kind = TABLE_PLAIN,
	.partition = {{"digest", KEY_BYTES}},
	.rows = {&equal_body_row},
	.ttl_s = 7 * 86400,
};

const struct table body_saving_table = {
	.name = "body_saving",
	.id = 211,
	.kind = TABLE_PLAIN,
	.partition = {{"shard", KEY_U8}},
	.row_key = {{{"run_id", KEY_UUID}}},
	.rows = {&body_saving_row},
};
