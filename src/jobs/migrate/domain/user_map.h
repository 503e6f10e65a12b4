#pragma once

/* A CSV file that maps users' names at the source to their addresses here. Pure. */

#include "base/op.h"

struct mapped_user {
	struct slice old_name, address;
	size_t line;
};

/* Each row is "OLD,NEW", or one address that stands for both. With a header row, titles may precede
 * it, and further columns are ignored. The result is in the operation's arena, and not empty.
 * ERR_INVALID names the line. *ret_doubtful_line passed for the header, but may be a mistyped
 * user; 0: none. */
MUST_CHECK struct error *user_map_parse(struct op *op, struct slice bytes,
	struct mapped_user **ret_users, size_t *ret_count, size_t *ret_doubtful_line);
