/* Columns and table of schema/dkim.h. */

#include "storage/schema/dkim.h"

/* clang-format off */
ROW(dkim_key_set_row, dkim_key_set,
	COLUMN(dkim_key_set, revision, COLUMN_U32));

ROW(dkim_key_row, dkim_key,
	COLUMN(dkim_key, domain_created_us, COLUMN_U64),
	COLUMN(dkim_key, algorithm, COLUMN_U8),
	COLUMN(dkim_key, state, COLUMN_U8),
	COLUMN(dkim_key, bits, COLUMN_U32),
	COLUMN(dkim_key, private_key, COLUMN_BYTES),
	COLUMN(dkim_key, public_key, COLUMN_BYTES),
	COLUMN(dkim_key, created_us, COLUMN_U64),
	COLUMN(dkim_key, changed_us, COLUMN_U64),
	OPTIONAL_COLUMN(dkim_key, rotates),
	OPTIONAL_COLUMN(dkim_key, published_us));
/* clang-format on */

const struct table dkim_key_table = {
	.name = "dkim_key",
	.id = 39,
	.kind = TABLE_CAS,
	.partition = {{"name", KEY_BYTES}},
	.row_key = {{{"selector", KEY_BYTES}}},
	.static_row = &dkim_key_set_row,
	.rows = {&dkim_key_row},
	.condition_columns = 1,
	.no_read_repair = true,
};
