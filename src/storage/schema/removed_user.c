/* The columns and the table of schema/removed_user.h. */

#include "storage/schema/removed_user.h"

ROW(removed_user_row, removed_user, COLUMN(removed_user, tenant, COLUMN_UUID),
	COLUMN(removed_user, domain, COLUMN_TEXT), COLUMN(removed_user, removed_us, COLUMN_U64));

const struct table removed_user_table = {
	.name = "removed_user",
	.id = 216,
	.kind = TABLE_PLAIN,
	.partition = {{"account_id", KEY_UUID}},
	.rows = {&removed_user_row},
	.is_global = true,
};
