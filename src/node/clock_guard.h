#pragma once

/* Detects a large jump of the clock, also across a restart, so that data is not erased because it
 * only seems to be old. Any thread. */

#include "base/op.h"

extern uint64_t clock_max_jump_ms; /* 0: every jump is trusted */

/* Call it before any thread starts. In a program that never calls it, the clock is always
 * trusted. */
void clock_guard_init(const char *data_directory);

/* Returns false after a jump, until the clock is set back, is accepted, or has kept its new time
 * for three days. Call it regularly, because it also records the time and updates the health
 * finding. */
bool clock_is_trusted(void);

void clock_accept(void);

/* Returns the current time or, if the clock has jumped back, the time that the guard expects. Data
 * with this timestamp does not seem old once the clock is corrected. */
uint64_t clock_guarded_us(void);

/* Returns true if `time_us` is further in the future than the clocks of two nodes may differ. */
bool clock_is_in_future(uint64_t time_us);
