#pragma once

/* Small random edits of a fuzz target's input, without feedback from coverage. */

#include "base/arena.h"

/* Returns `input` after one to four edits, which `random` determines. Pieces come from `donor`. */
struct slice fuzz_mutate(
	struct arena *arena, uint64_t *random, struct slice input, struct slice donor);
