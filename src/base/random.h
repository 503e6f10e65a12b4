#pragma once

/* Randomness from the kernel; from the seed in a simulation. Any thread. */

#include "base/macros.h"

void random_bytes(void *bytes, size_t len);
uint64_t random_u64(void);

/* Uniform in [0, bound); bound > 0. */
uint64_t random_below(uint64_t bound);

/* Returns the next number of a deterministic sequence (splitmix64), for runs that must be
 * repeatable. Any initial state is a valid seed. */
uint64_t random_seeded(uint64_t *state);
