#pragma once

/* The rows in which a store describes itself: see storage/copies/store_record.h. */

#include "storage/schema/keys.h"

/* The partition key is the row kind. For STORE_NEED and STORE_RELEASED it also includes the data
 * centre. */
enum store_row_kind { STORE_MARK, STORE_STATE, STORE_NEED, STORE_RELEASED };

/* Exists while a restore or a copy into the store is incomplete. No server starts on such a store.
 */
struct restore_mark {
	/* The id of the backup run or the copy; nil while the store is being emptied. */
	struct uuid run_id;
	uint32_t run_number; /* 0: the store is filled by a copy, which sets the fields below */
	uint8_t passes;
	uint64_t round;
	struct slice position;
};

enum store_stage { STORE_LIVE, STORE_FROZEN, STORE_RETIRED };

struct store_state {
	uint8_t stage;
	struct uuid id;      /* the id of the copy or of the final backup run */
	uint32_t run_number; /* 0: `id` names a copy */
};

/* A need is a content store or key that mail may have been written with. It is the row's key, so it
 * survives damage to the value. */
struct store_need {
	uint64_t since_us;
};

extern const struct table restore_mark_table;
extern const struct row_type restore_mark_row;
