#pragma once

/* Randomness from the kernel; from the seed in a simulation. Any thread. */

#include "base/macros.h"

void random_bytes(void *bytes, size_t len);
uint64_t random_u64(void);

/* Uniform in [0, bound); bound > 0. */
uint64_t random_below(uint64_t bound);

/* Returns between half of `pause` and all of it, so that callers that failed together do not retry
 * together. */
static inline uint64_t random_jitter(uint64_t pause)
{
	return pause / 2 + random_below(pause / 2 + 1);
}

/* Returns the next number of a deterministic sequence (splitmix64), for runs that must be
 * repeatable. Any initial state is a valid seed. */
uint64_t random_seeded(uint64_t *state);
