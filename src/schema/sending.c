/* Columns and tables of schema/sending.h. */

#include "schema/sending.h"

/* clang-format off */
ROW(stored_sts_policy_row, stored_sts_policy,
	COLUMN(stored_sts_policy, policy_id, COLUMN_BYTES),
	COLUMN(stored_sts_policy, body, COLUMN_BYTES),
	COLUMN(stored_sts_policy, fetched_us, COLUMN_U64));
/* clang-format on */

const struct table sts_policy_table = {
	.name = "mta_sts_policy",
	.id = 90,
	.kind = TABLE_PLAIN,
	.partition = {{"domain_name", KEY_BYTES}},
	.rows = {&stored_sts_policy_row},
	.ttl_s = 366 * 86400, /* the highest max_age */
};
