#pragma once

/* Reads text from files and pipes, in whichever encoding an editor or shell has written it. The
 * result is in the operation's arena, has LF line ends and no byte order marks, and is followed by
 * a NUL. UTF-16 and UTF-32 become UTF-8; other bytes are kept, and the caller decides whether they
 * must be UTF-8. No other copy stays in memory, so a caller that wipes the result has wiped a
 * secret. */

#include <stdio.h>

#include "base/op.h"

/* ERR_INVALID: the bytes begin as UTF-16 or UTF-32 and do not continue so. */
MUST_CHECK struct error *text_decode(struct op *op, struct slice bytes, struct slice *ret_text);

/* A whole file of at most `max_bytes`. Every error is ERR_INVALID, "cannot read PATH: CAUSE". */
MUST_CHECK struct error *text_file_read(
	struct op *op, const char *path, size_t max_bytes, struct slice *ret_text);

/* The same for the rest of an open stream, which messages call `name`. */
MUST_CHECK struct error *text_stream_read(
	struct op *op, FILE *stream, const char *name, size_t max_bytes, struct slice *ret_text);

/* The same, but returns after the first line, which keeps its LF. */
MUST_CHECK struct error *text_stream_read_line(
	struct op *op, FILE *stream, const char *name, size_t max_bytes, struct slice *ret_text);

/* For a file that a library opens by itself. ERR_INVALID if it is UTF-16 or UTF-32, or begins with
 * a byte order mark that is not allowed. A file that cannot be read passes. */
MUST_CHECK struct error *text_file_require_utf8(struct op *op, const char *path, bool allows_mark);

/* Overwrites a result of these functions. */
void text_wipe(struct slice text);
