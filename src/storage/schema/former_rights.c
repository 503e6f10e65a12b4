/* The columns and the table of schema/former_rights.h. */

#include "storage/schema/former_rights.h"

/* clang-format off */
ROW(given_rights_row, given_rights,
	COLUMN(given_rights, owner, COLUMN_UUID),
	COLUMN(given_rights, mailbox, COLUMN_UUID),
	COLUMN(given_rights, grantee, COLUMN_UUID),
	COLUMN(given_rights, path, COLUMN_TEXT),
	COLUMN(given_rights, name, COLUMN_TEXT),
	COLUMN(given_rights, rights, COLUMN_U32),
	COLUMN(given_rights, is_negative, COLUMN_U8),
	COLUMN(given_rights, at_us, COLUMN_U64));

ROW(earlier_share_row, earlier_share,
	COLUMN(earlier_share, folders, COLUMN_BYTES));
/* clang-format on */

const struct table former_rights_table = {
	.name = "former_rights",
	.id = 221,
	.kind = TABLE_PLAIN,
	.partition = {{"account_id", KEY_UUID}},
	.row_key = {[FORMER_RIGHTS_GIVEN] = {{"mailbox_id", KEY_UUID}, {"grantee_id", KEY_UUID},
			    {"rights", KEY_U32}},
		[FORMER_RIGHTS_EARLIER] = {{"grantee_id", KEY_UUID}}},
	.rows = {&given_rights_row, &earlier_share_row},
	.is_global = true,
	.has_many_deletes = true,
};
