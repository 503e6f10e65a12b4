/* A preloaded library that adds HOLDFAST_CLOCK_SHIFT seconds to the wall clock. The upgrade test
 * uses it to read the fixture at the time it was written, before its vault entries expire. */

#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec *now)
{
	int result = (int)syscall(SYS_clock_gettime, clock, now);
	const char *shift = getenv("HOLDFAST_CLOCK_SHIFT");
	if (result == 0 && clock == CLOCK_REALTIME && shift)
		now->tv_sec += strtol(shift, NULL, 10);
	return result;
}
