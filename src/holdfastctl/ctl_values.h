#pragma once

/* Command arguments that are sizes or durations. Each function reports an invalid argument under
 * its `name` and exits with EX_USAGE. */

#include <stdint.h>

uint64_t ctl_count_argument(const char *name, const char *text);

/* "1000", "2G", "50 MB". */
uint64_t ctl_size_argument(const char *name, const char *text);

/* A number of these units, or a duration that is a whole number of them: "30", "2 weeks". */
uint64_t ctl_days_argument(const char *name, const char *text);
uint64_t ctl_minutes_argument(const char *name, const char *text);
