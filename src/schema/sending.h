#pragma once

/* What sending keeps apart from the queue. All of it requires feature level 2. */

#include "schema/keys.h"

/* ---- mta_sts_policy. Partition: the recipient domain. One row. ---- */

struct stored_sts_policy {
	struct slice policy_id; /* of the TXT record */
	struct slice body;      /* as fetched */
	uint64_t fetched_us;
};

extern const struct table sts_policy_table;
extern const struct row_type stored_sts_policy_row;
