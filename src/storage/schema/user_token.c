/* Columns and table of schema/user_token.h. */

#include "storage/schema/user_token.h"

/* clang-format off */
ROW(user_token_row, user_token,
	COLUMN(user_token, hash, COLUMN_BYTES),
	COLUMN(user_token, name, COLUMN_TEXT),
	COLUMN(user_token, created_us, COLUMN_U64),
	COLUMN(user_token, expires_us, COLUMN_U64),
	COLUMN(user_token, kind, COLUMN_U8),
	COLUMN(user_token, protocols, COLUMN_U8));
/* clang-format on */

const struct table user_token_table = {
	.name = "user_token",
	.id = 60,
	.kind = TABLE_PLAIN,
	.partition = {{"account_id", KEY_UUID}},
	.row_key = {{{"token_id", KEY_UUID}}},
	.rows = {&user_token_row},
	.is_global = true,
};
