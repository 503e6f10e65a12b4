#pragma once

/* A CSV file that maps users' names at the source to their addresses here. Pure. */

#include "base/op.h"

struct mapped_user {
	struct slice old_name, address;
	size_t line;
};

/* Parses the file. Each row is "OLD,NEW", or one address that stands for both. Titles may precede a
 * header row, and further columns under a header are ignored. The result is in the operation's
 * arena, and is never empty. ERR_INVALID names the line. *ret_doubtful_line is a line that was
 * taken for the header but may be a mistyped user, or 0. */
MUST_CHECK struct error *user_map_parse(struct op *op, struct slice bytes,
	struct mapped_user **ret_users, size_t *ret_count, size_t *ret_doubtful_line);
