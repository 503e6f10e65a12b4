#pragma once

/* The tables for outgoing mail, other than the queue. */

#include "storage/schema/keys.h"

/* ---- mta_sts_policy. Partition: the recipient domain. One row. ---- */

struct stored_sts_policy {
	struct slice policy_id; /* the id in the domain's TXT record */
	struct slice body;      /* the policy text as it was fetched */
	uint64_t fetched_us;
};

extern const struct table sts_policy_table;
extern const struct row_type stored_sts_policy_row;

/* ---- sending_limit. Partition: a domain, or an account id as text. One row. ---- */

struct stored_sending_limit {
	uint64_t recipients; /* per day */
};

extern const struct table sending_limit_table;
extern const struct row_type stored_sending_limit_row;

/* ---- sent_count. Partition: the account and the day since 1970, in UTC. Row key: one run of one
 * node, which alone writes that row. ---- */

struct sent_count {
	uint64_t recipients;
	uint64_t notified, forwarded;
};

extern const struct table sent_count_table;
extern const struct row_type sent_count_row;
