/* The columns and the table of schema/upload.h. */

#include "storage/schema/upload.h"

/* clang-format off */
ROW(upload_row, upload,
	COLUMN(upload, account_id, COLUMN_UUID),
	COLUMN(upload, size, COLUMN_U64),
	COLUMN(upload, until_us, COLUMN_U64),
	COLUMN(upload, sha256, COLUMN_BYTES));
/* clang-format on */

const struct table upload_table = {
	.name = "upload",
	.id = 64,
	.kind = TABLE_PLAIN,
	.partition = {{"user_id", KEY_UUID}},
	.row_key = {{{"blob_id", KEY_UUID}}},
	.rows = {&upload_row},
	.ttl_s = (UPLOAD_DAYS_MAX + 1) * 86400,
	.short_lived = true,
};
