#pragma once

/* What the administrator's rules keep: drop lists, DLP patterns and the state of greylisting. */

#include "storage/schema/keys.h"

/* ---- rule_list. Partition: the list's kind and owner, as text. Row key: the entry's name. ---- */

struct rule_list_head {
	uint64_t revision;
	uint32_t count;
};

enum dlp_target { DLP_SENDER = 1, DLP_RECIPIENTS = 2, DLP_CONTENT = 4 };

/* An entry of a drop list uses only the time field. */
struct rule_list_item {
	uint64_t changed_us;
	struct slice expression;
	struct slice explanation;
	uint8_t targets; /* enum dlp_target */
};

extern const struct table rule_list_table;
extern const struct row_type rule_list_head_row, rule_list_item_row;

/* ---- greylist. Partition: a hash of the network, the sender and the recipient. ---- */

struct greylisting {
	uint64_t first_us;  /* the first attempt */
	uint64_t passed_us; /* the time of a recent accepted attempt; 0: none */
};

extern const struct table greylist_table;
extern const struct row_type greylisting_row;
