/* The columns and the table of schema/hash_secret.h. */

#include "storage/schema/hash_secret.h"

ROW(hash_secret_head_row, hash_secret_head, COLUMN(hash_secret_head, revision, COLUMN_U64));
ROW(hash_secret_row, hash_secret, COLUMN(hash_secret, secret, COLUMN_BYTES));

const struct table hash_secret_table = {
	.name = "hash_secret",
	.id = 241,
	.kind = TABLE_CAS,
	.partition = {{"number", KEY_U8}},
	.static_row = &hash_secret_head_row,
	.rows = {&hash_secret_row},
	.condition_columns = 1,
	.no_read_repair = true,
};
