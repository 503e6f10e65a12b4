#pragma once

/* Remembers when a periodic job last ran, so that restarts do not keep putting it off. The time is
 * the modification time of an empty file, which can be changed on a full disk too. Any thread. */

#include <stdint.h>

/* Returns how long ago the job ran. Without a usable record, it records the present. */
uint64_t last_run_age_ns(const char *folder, const char *name);

/* A failure is only logged, because it costs no more than an early or a late round. */
void last_run_record(const char *folder, const char *name);
