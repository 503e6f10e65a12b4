#pragma once

/* The base subject of RFC 5256 2.1, for sorting and threading. Thread-safe. */

#include "base/arena.h"

/* `subject` is decoded UTF-8. The result borrows from it or is in the arena. *ret_is_reply: it had
 * a marker of a reply or a forward. */
struct slice base_subject(struct arena *arena, struct slice subject, bool *ret_is_reply);
