#pragma once

/* A user's second factor. Partition: the account. The kinds are separate rows, so that a login
 * cannot bring a removed key back. */

#include "storage/schema/keys.h"

enum totp_row_kind { TOTP_ROW_KEY, TOTP_ROW_USE, TOTP_ROW_RECOVERY, TOTP_ROW_CLAIM };

struct totp_key {
	struct slice key;
	/* From feature level 9 on: no administrator of the server has set the key up or confirmed
	 * it, so it does not open the console. */
	uint64_t is_unconfirmed;
};

struct totp_use {
	uint64_t step;     /* the time step of the last accepted code */
	uint32_t failures; /* wrong codes since then, each soon after the one before */
	uint64_t failed_us;
};

/* From feature level 3. */
struct totp_recovery {
	struct slice hashes; /* for each unused code, the SHA-256 of the key and the code */
};

/* From feature level 9: one attempt to use a code. Row key: a random id. */
struct totp_claim {
	struct slice hash; /* a recovery code's hash, or else the time step and the code */
};

extern const struct table totp_table;
extern const struct row_type totp_key_row, totp_use_row, totp_recovery_row, totp_claim_row;
