#include "programs/holdfastctl/ctl_progress.h"

#include <stdio.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "base/clock.h"

#define TELL_EVERY_NS (500 * NS_PER_MS)

void ctl_progress_report(struct ctl_progress *progress, uint64_t number, const char *unit)
{
	char text[80];
	snprintf(text, sizeof(text), "%llu %s", (unsigned long long)number, unit);
	ctl_progress_show(progress, text);
}

void ctl_progress_show(struct ctl_progress *progress, const char *text)
{
	struct winsize size;
	uint64_t now_ns = clock_monotonic_ns();
	if (now_ns < progress->next_update_ns || !isatty(STDERR_FILENO))
		return;
	/* The text is cut to the terminal's width, because a line that wraps cannot be
	 * overwritten. */
	int width = ioctl(STDERR_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col ? size.ws_col : 80;
	fprintf(stderr, "\r%.*s %s", width - 2, text, progress->has_line ? "\033[K" : "");
	progress->next_update_ns = now_ns + TELL_EVERY_NS;
	progress->has_line = true;
}

void ctl_progress_end(struct ctl_progress *progress)
{
	if (progress->has_line)
		fputc('\n', stderr);
	progress->has_line = false;
}
