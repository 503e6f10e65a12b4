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

/* ---- sending_brake, from feature level 9. Partition: the data centre, whose queue it concerns.
 * Row key: the account. ---- */

struct sending_brake {
	uint64_t since_us;
	struct slice reason;
	uint64_t released_us; /* 0: the login's mail is held */
};

extern const struct table sending_brake_table;
extern const struct row_type sending_brake_row;

/* ---- sending_network, from feature level 9. Partition: the account. Row key: a day since 1970,
 * and the hash of a network from which the login has sent mail on that day. ---- */

struct sending_network {
	uint64_t at_us;
};

extern const struct table sending_network_table;
extern const struct row_type sending_network_row;
