/* The heap may be what is broken, so the handler allocates nothing, and cannot use base/log.h. */

#include "base/crash.h"

#include <dlfcn.h>
#include <execinfo.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

#include "base/macros.h"

#define FRAMES_MAX 48
#define STACK_BYTES 65536
/* The report may need a lock of the C library that will never be released. */
#define REPORT_TIMEOUT_S 5

_Thread_local struct crash_context crash_context;

static const int fatal_signals[] = {SIGSEGV, SIGBUS, SIGILL, SIGFPE, SIGABRT, SIGTRAP};
static struct sigaction former_actions[NSIG];
static const char *release;
static atomic_bool as_json;

struct line {
	char text[4096];
	size_t len;
};

static void add_text(struct line *line, const char *text)
{
	while (*text && line->len < sizeof(line->text) - 1)
		line->text[line->len++] = *text++;
}

static void add_field(struct line *line, const char *name, const char *value)
{
	if (!value)
		return;
	add_text(line, as_json ? ",\"" : " ");
	add_text(line, name);
	add_text(line, as_json ? "\":\"" : "=\"");
	add_text(line, value);
	add_text(line, "\"");
}

/* Each frame is written as FILE+OFFSET, for addr2line. The offset is one less than the return
 * address, so that it lies within the call instruction. */
static void add_backtrace(struct line *line)
{
	void *frames[FRAMES_MAX];
	struct line trace = {0};
	const int count = backtrace(frames, FRAMES_MAX);
	for (int i = 0; i < count; i++) {
		char frame[64];
		Dl_info file;
		if (!dladdr(frames[i], &file))
			continue;
		(void)snprintf(frame, sizeof(frame), "%s%.40s+%#tx", trace.len ? " " : "",
			basename(file.dli_fname), (char *)frames[i] - (char *)file.dli_fbase - 1);
		add_text(&trace, frame);
	}
	add_field(line, "backtrace", trace.text);
}

static void write_report(int number)
{
	struct line line = {0};
	char thread[16] = "";
	struct tm now;
	gmtime_r(&(time_t){time(NULL)}, &now);
	prctl(PR_GET_NAME, thread);

	line.len = strftime(line.text, sizeof(line.text),
		as_json ? "{\"time\":\"%FT%T.000Z\",\"level\":\"error\",\"event\":\"crashed\""
			: "%FT%T.000Z error   crashed",
		&now);
	add_field(&line, "signal", sigabbrev_np(number));
	add_field(&line, "version", release);
	add_field(&line, "thread", thread);
	add_field(&line, "protocol", crash_context.protocol);
	add_field(&line, "command", crash_context.command);
	add_field(&line, "step", crash_context.step);
	add_backtrace(&line);
	add_text(&line, as_json ? "}\n" : "\n");

	const ssize_t written = write(STDERR_FILENO, line.text, line.len);
	(void)written; /* there is nowhere else to report to */
}

/* Logs the crash, and then lets the signal have its former effect, such as a core dump or a
 * sanitizer's report. After a fault it simply returns, so that the fault recurs with its original
 * address. */
static void handle_signal(int number, siginfo_t *info, void *context)
{
	alarm(REPORT_TIMEOUT_S);
	write_report(number);
	alarm(0);

	sigaction(number, &former_actions[number], NULL);
	if (info->si_code <= 0 || number == SIGTRAP)
		(void)raise(number);
}

/* Installs an alternate signal stack. Returns false if the thread has one already, as under a
 * sanitizer. */
static bool use_stack(void *stack)
{
	stack_t former;
	return sigaltstack(NULL, &former) == 0 && former.ss_flags & SS_DISABLE &&
	       sigaltstack(&(stack_t){.ss_sp = stack, .ss_size = STACK_BYTES}, NULL) == 0;
}

void crash_report_install(const char *version)
{
	static char stack[STACK_BYTES];
	const struct sigaction action = {
		.sa_sigaction = handle_signal, .sa_flags = SA_SIGINFO | SA_ONSTACK};
	void *frame;
	backtrace(&frame, 1); /* the first call loads a library */

	release = version;
	use_stack(stack);
	for (size_t i = 0; i < ARRAY_SIZE(fatal_signals); i++)
		sigaction(fatal_signals[i], &action, &former_actions[fatal_signals[i]]);
}

void crash_report_set_json(bool is_json)
{
	as_json = is_json;
}

void crash_signals_remove(sigset_t *mask)
{
	for (size_t i = 0; i < ARRAY_SIZE(fatal_signals); i++)
		sigdelset(mask, fatal_signals[i]);
}

/* The signal stack is mapped, so that it takes no memory until it is used. */
void *crash_run_thread(void *(*run)(void *), void *argument)
{
	void *stack =
		mmap(NULL, STACK_BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	if (stack == MAP_FAILED)
		return run(argument);

	const bool is_used = use_stack(stack);
	void *result = run(argument);
	if (is_used)
		sigaltstack(&(stack_t){.ss_flags = SS_DISABLE}, NULL);
	munmap(stack, STACK_BYTES);
	return result;
}
