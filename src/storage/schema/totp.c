/* Columns and table of schema/totp.h. */

#include "storage/schema/totp.h"

/* clang-format off */
ROW(totp_key_row, totp_key,
	COLUMN(totp_key, key, COLUMN_BYTES),
	OPTIONAL_COLUMN(totp_key, is_unconfirmed));

ROW(totp_use_row, totp_use,
	COLUMN(totp_use, step, COLUMN_U64),
	COLUMN(totp_use, failures, COLUMN_U32),
	COLUMN(totp_use, failed_us, COLUMN_U64));

ROW(totp_recovery_row, totp_recovery,
	COLUMN(totp_recovery, hashes, COLUMN_BYTES));

ROW(totp_claim_row, totp_claim,
	COLUMN(totp_claim, hash, COLUMN_BYTES));
/* clang-format on */

const struct table totp_table = {
	.name = "totp",
	.id = 134,
	.kind = TABLE_PLAIN,
	.partition = {{"account_id", KEY_UUID}},
	.row_key = {[TOTP_ROW_CLAIM] = {{"claim_id", KEY_UUID}}},
	.rows = {&totp_key_row, &totp_use_row, &totp_recovery_row, &totp_claim_row},
	.is_global = true,
};
