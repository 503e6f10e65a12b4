#pragma once

/* Joins the soft line breaks of format=flowed text (RFC 3676). Pure, any thread. */

#include "base/arena.h"

/* Returns each paragraph on one line, after the quote marks of its first line. `deletes_space`:
 * DelSp=yes. The result is never longer than the text. */
struct slice flowed_join(struct arena *arena, struct slice text, bool deletes_space);
