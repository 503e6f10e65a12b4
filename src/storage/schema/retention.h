#pragma once

/* Legal holds and expiry rules. */

#include "storage/schema/keys.h"

/* Partition: "*" for the server, a domain, or an account id as text. */
#define RETENTION_SERVER SLICE("*")

enum retention_row_kind { RETENTION_HOLD = 0, RETENTION_EXPIRY = 1 };

struct legal_hold {
	uint64_t since_us;
};

/* Key: the folder's path, or a special use such as \Trash. */
struct expiry_rule {
	uint64_t age_s; /* 0: never, whatever a wider scope says */
};

extern const struct table retention_table;
extern const struct row_type legal_hold_row, expiry_rule_row;
