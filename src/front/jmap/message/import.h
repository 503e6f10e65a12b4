#pragma once

/* Decides what Email/import and Email/parse accept as a message. It does no I/O. */

#include "base/slice.h"

/* Do the bytes begin with a header field, possibly after stray lines such as the From line of
 * mbox? */
bool looks_like_message(struct slice bytes);
