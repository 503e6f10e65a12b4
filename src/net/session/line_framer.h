#pragma once

/* Framing for line-based protocols. It does no I/O. */

#include "net/session/session.h"

struct line_framer {
	bool is_skipping; /* discarding the rest of an overlong line */
};

/* Cuts one line from the input.
 *
 * True: *ret_frame consumes a whole line, and its `bytes` are the line without the line end.
 * *ret_is_clean says that it ended in CRLF and had no other CR.
 *
 * False: the caller must return *ret_frame unchanged. More input is needed, or a line longer than
 * `max` is being skipped. Such a line ends as an empty command with COMMAND_TOO_BIG. */
bool line_framer_cut(struct line_framer *framer, struct slice input, size_t max,
	struct frame *ret_frame, bool *ret_is_clean);
