#pragma once

/* A cache of the keys that large mailboxes are sorted and threaded by: search/query/sort_blocks.h.
 */

#include "storage/schema/keys.h"

/* Partition: a digest that identifies the block's input. One row. */
struct sort_block {
	struct slice entries;
};

extern const struct table sort_block_table;
extern const struct row_type sort_block_row;

/* Partition: the account. Key: a block that holds subjects, and the lowest and the highest id of
 * its messages. Garbage collection finds the blocks of a message by them. */
struct sort_block_ref {
	struct uuid mailbox_id;
};

extern const struct table sort_block_ref_table;
extern const struct row_type sort_block_ref_row;
