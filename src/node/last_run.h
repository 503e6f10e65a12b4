#pragma once

/* Remembers when a periodic job last ran, so that restarts do not keep putting it off. The time is
 * the modification time of an empty file, which can be changed on a full disk too. Any thread. */

#include <stdint.h>

/* Returns how long ago the job ran. If there is no usable record, the current time is recorded as
 * its last run. */
uint64_t last_run_age_ns(const char *folder, const char *name);

/* Records that the job has run now. A failure is only logged, because it merely makes the next run
 * early or late. */
void last_run_record(const char *folder, const char *name);
