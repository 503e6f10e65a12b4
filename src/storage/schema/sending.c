/* Columns and tables of schema/sending.h. */

#include "storage/schema/sending.h"

/* clang-format off */
ROW(stored_sts_policy_row, stored_sts_policy,
	COLUMN(stored_sts_policy, policy_id, COLUMN_BYTES),
	COLUMN(stored_sts_policy, body, COLUMN_BYTES),
	COLUMN(stored_sts_policy, fetched_us, COLUMN_U64));

ROW(stored_sending_limit_row, stored_sending_limit,
	COLUMN(stored_sending_limit, recipients, COLUMN_U64));

ROW(sent_count_row, sent_count,
	COLUMN(sent_count, recipients, COLUMN_U64),
	COLUMN(sent_count, notified, COLUMN_U64),
	COLUMN(sent_count, forwarded, COLUMN_U64));

ROW(sending_brake_row, sending_brake,
	COLUMN(sending_brake, since_us, COLUMN_U64),
	COLUMN(sending_brake, reason, COLUMN_TEXT),
	COLUMN(sending_brake, released_us, COLUMN_U64));

ROW(sending_network_row, sending_network,
	COLUMN(sending_network, at_us, COLUMN_U64));
/* clang-format on */

const struct table sts_policy_table = {
	.name = "mta_sts_policy",
	.id = 90,
	.kind = TABLE_PLAIN,
	.partition = {{"domain_name", KEY_BYTES}},
	.rows = {&stored_sts_policy_row},
	.ttl_s = 366 * 86400, /* covers the highest max_age of an MTA-STS policy */
};

const struct table sending_limit_table = {
	.name = "sending_limit",
	.id = 91,
	.kind = TABLE_PLAIN,
	.partition = {{"scope", KEY_BYTES}},
	.rows = {&stored_sending_limit_row},
	.is_global = true,
};

const struct table sent_count_table = {
	.name = "sent_count",
	.id = 92,
	.kind = TABLE_PLAIN,
	.partition = {{"account_id", KEY_UUID}, {"day", KEY_U32}},
	.row_key = {{{"run_id", KEY_UUID}}},
	.rows = {&sent_count_row},
	.ttl_s = 2 * 86400,
};

const struct table sending_brake_table = {
	.name = "sending_brake",
	.id = 223,
	.kind = TABLE_PLAIN,
	.partition = {{"shard", KEY_U32}, {"data_center", KEY_BYTES}},
	.row_key = {{{"account_id", KEY_UUID}}},
	.rows = {&sending_brake_row},
};

const struct table sending_network_table = {
	.name = "sending_network",
	.id = 224,
	.kind = TABLE_PLAIN,
	.partition = {{"account_id", KEY_UUID}},
	.row_key = {{{"day", KEY_U32}, {"network", KEY_U64}}},
	.rows = {&sending_network_row},
	.ttl_s = 60 * 86400,
};
