#pragma once

/* A line on the terminal that says how far a command is. Where nobody looks there is none. */

#include <stdbool.h>
#include <stdint.h>

struct ctl_progress {
	uint64_t tell_ns; /* not again before */
	bool has_line;
};

/* "1234 messages": at most twice a second. */
void ctl_progress_report(struct ctl_progress *progress, uint64_t number, const char *unit);
void ctl_progress_show(struct ctl_progress *progress, const char *text);

/* Before anything else is said there. */
void ctl_progress_end(struct ctl_progress *progress);
