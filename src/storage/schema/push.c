/* Columns and tables of schema/push.h. */

#include "storage/schema/push.h"

/* clang-format off */
ROW(push_subscription_row, push_subscription,
	COLUMN(push_subscription, credential, COLUMN_UUID),
	COLUMN(push_subscription, device, COLUMN_TEXT),
	COLUMN(push_subscription, url, COLUMN_TEXT),
	COLUMN(push_subscription, key_point, COLUMN_BYTES),
	COLUMN(push_subscription, key_auth, COLUMN_BYTES),
	COLUMN(push_subscription, code, COLUMN_TEXT),
	COLUMN(push_subscription, is_verified, COLUMN_U8),
	COLUMN(push_subscription, expires_us, COLUMN_U64),
	COLUMN(push_subscription, types, COLUMN_TEXT));

ROW(push_sent_row, push_sent,
	COLUMN(push_sent, states, COLUMN_TEXT));

ROW(push_key_row, push_key,
	COLUMN(push_key, created_us, COLUMN_U64),
	COLUMN(push_key, private_key, COLUMN_BYTES));
/* clang-format on */

const struct table push_subscription_table = {
	.name = "push_subscription",
	.id = 61,
	.kind = TABLE_PLAIN,
	.partition = {{"account_id", KEY_UUID}},
	.row_key = {{{"subscription_id", KEY_UUID}}, {{"subscription_id", KEY_UUID}}},
	.rows = {&push_subscription_row, &push_sent_row},
};

const struct table push_key_table = {
	.name = "push_key",
	.id = 62,
	.kind = TABLE_CAS,
	.partition = {{"name", KEY_BYTES}},
	.static_row = &push_key_row,
	.condition_columns = 1,
	.is_global = true,
};
