#pragma once

/* The collation i;unicode-casemap (RFC 5051), by which SORT and THREAD compare. Pure, any thread.
 */

#include "base/arena.h"

/* Returns the "titlecased canonicalized UTF-8" of the text, to be compared byte by byte. Invalid
 * bytes become U+FFFD. */
struct slice casemap_key(struct arena *arena, struct slice text);
