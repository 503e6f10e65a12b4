#pragma once

/* Notices a large jump of the clock, also across a restart, so that nothing is erased for an age
 * that it does not have. Any thread. */

#include "base/op.h"

extern uint64_t clock_max_jump_ms; /* 0: every jump is trusted */

/* Before any thread starts. Without it, the clock is trusted. */
void clock_guard_init(const char *data_directory);

/* False from a jump until the clock is set back, is accepted, or has kept its new time for three
 * days. It must be called regularly: it also records the time and keeps the health finding. */
bool clock_is_trusted(void);

void clock_accept(void);

/* The later of the clock and the time that the guard expects. What is dated by it does not look old
 * once a clock that was behind is corrected. */
uint64_t clock_guarded_us(void);

/* Is it further ahead than the clocks of two nodes may differ? */
bool clock_is_in_future(uint64_t time_us);
