#pragma once

/* Makes untrusted text safe to show on a terminal. */

#include "base/buf.h"

/* Appends the text. Control characters (C0, DEL, C1), bidirectional controls, line and paragraph
 * separators and invalid UTF-8 bytes become \uXXXX. Characters in `quoted` get a backslash. */
void escape_text(struct buf *out, struct slice text, const char *quoted);
