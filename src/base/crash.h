#pragma once

/* Logs a fatal signal with a backtrace and the kind of work, but nothing of the data. */

#include <signal.h>
#include <stdbool.h>

/* The work that this thread began last, for the crash report. Each member is a string literal or
 * NULL. */
struct crash_context {
	const char *protocol, *command, *step;
};
extern _Thread_local struct crash_context crash_context;

/* Call it once, on the main thread. It borrows `version`. */
void crash_report_install(const char *version);
void crash_report_set_json(bool is_json);

/* Removes the fatal signals from a mask: a blocked one would end the process without a report. */
void crash_signals_remove(sigset_t *mask);

/* Runs a thread's function with a stack for the handler, so that an overflow is reported too. */
void *crash_run_thread(void *(*run)(void *), void *argument);
