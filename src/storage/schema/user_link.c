/* Columns and tables of schema/user_link.h. */

#include "storage/schema/user_link.h"

/* clang-format off */
ROW(user_link_row, user_link,
	COLUMN(user_link, hash, COLUMN_BYTES),
	COLUMN(user_link, created_us, COLUMN_U64),
	COLUMN(user_link, expires_us, COLUMN_U64),
	COLUMN(user_link, state, COLUMN_BYTES),
	COLUMN(user_link, sent_to, COLUMN_BYTES),
	COLUMN(user_link, rights, COLUMN_U8),
	COLUMN(user_link, maker_token, COLUMN_UUID),
	COLUMN(user_link, maker_account, COLUMN_UUID));

ROW(recovery_address_row, recovery_address,
	COLUMN(recovery_address, address, COLUMN_BYTES));
/* clang-format on */

const struct table user_link_table = {
	.name = "user_link",
	.id = 234,
	.kind = TABLE_PLAIN,
	.partition = {{"account_id", KEY_UUID}},
	.row_key = {{{"purpose", KEY_U32}}},
	.rows = {&user_link_row},
	.is_global = true,
};

const struct table recovery_address_table = {
	.name = "recovery_address",
	.id = 235,
	.kind = TABLE_PLAIN,
	.partition = {{"account_id", KEY_UUID}},
	.rows = {&recovery_address_row},
	.is_global = true,
};
