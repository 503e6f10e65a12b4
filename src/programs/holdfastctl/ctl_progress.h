#pragma once

/* A progress line. It is shown only on a terminal. */

#include <stdbool.h>
#include <stdint.h>

struct ctl_progress {
	uint64_t next_update_ns; /* the earliest time of the next update */
	bool has_line;
};

/* Shows a count such as "1234 messages", at most twice a second. */
void ctl_progress_report(struct ctl_progress *progress, uint64_t number, const char *unit);
void ctl_progress_show(struct ctl_progress *progress, const char *text);

/* Call it before printing anything else to the terminal. */
void ctl_progress_end(struct ctl_progress *progress);
