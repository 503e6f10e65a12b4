#pragma once

/* Repairs lines that are too long for SMTP (RFC 5321 4.5.3.1.6). A later server would refuse them,
 * or break them and with them our signature. This module does no I/O. */

#include "base/arena.h"

#define LONG_LINE_MAX 998

/* Every line of `content` must end in CRLF. A body with a long line is encoded again, which keeps
 * its text; any other long line is folded. Returns the same slice if no line is too long. */
struct slice long_lines_repair(struct arena *arena, struct slice content);
