#pragma once

/* Clocks. The realtime clock is for MODSEQs, versions and dates; deadlines use the monotonic clock.
 * The simulation replaces both through base/world.h. Thread-safe. */

#include "base/macros.h"

#define NS_PER_MS UINT64_C(1000000)
#define NS_PER_S UINT64_C(1000000000)
#define US_PER_S UINT64_C(1000000)

uint64_t clock_monotonic_ns(void);

/* Reads CLOCK_BOOTTIME, which also counts the time that the machine is suspended. Use it for age
 * limits that must hold across a suspend. */
uint64_t clock_boottime_ns(void);

/* Microseconds since 1970. */
uint64_t clock_realtime_us(void);

/* For tests of clock skew: from now on, the realtime clock is offset by this much. */
void clock_set_skew_us(int64_t skew_us);

/* Sleeps; in a simulation, yields until the virtual clock has passed. */
void clock_sleep_ns(uint64_t duration_ns);

/* The pause after `failures` failures in a row: `first`, doubled each further time, up to `most`.
 */
static inline uint64_t backoff(uint64_t first, uint64_t most, unsigned failures)
{
	while (failures-- > 1 && first < most)
		first *= 2;
	return first < most ? first : most;
}
