#pragma once

/* What a store knows about itself: storage/copies/store_record.h. */

#include "storage/schema/keys.h"

/* The partition is the kind, and for the last two also the data centre. */
enum store_row_kind { STORE_MARK, STORE_STATE, STORE_NEED, STORE_RELEASED };

/* Exists while a restore or a copy into the store is incomplete. No server starts on such a store.
 */
struct restore_mark {
	struct uuid run_id;  /* or the id of the copy; nil while the store is being emptied */
	uint32_t run_number; /* 0: it is a copy, which has the fields below */
	uint8_t passes;
	uint64_t round;
	struct slice position;
};

enum store_stage { STORE_LIVE, STORE_FROZEN, STORE_RETIRED };

struct store_state {
	uint8_t stage;
	struct uuid id;      /* of the copy or the final run */
	uint32_t run_number; /* 0: it is a copy */
};

/* The need is the row's key, so it survives damage to the value. */
struct store_need {
	uint64_t since_us;
};

extern const struct table restore_mark_table;
extern const struct row_type restore_mark_row;
