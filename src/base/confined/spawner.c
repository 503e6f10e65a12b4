/* The spawner forks the children, because a fork of the server would hold its mail and keys. It has
 * one thread, and reads nothing but the server's requests. */

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/confined/descriptors.h"
#include "base/confined/private.h"
#include "base/hash_map.h"
#include "base/random.h"

#define CHILDREN_MAX 4096
/* The time between the close of a child's channel and the kill, in which the child can still
 * forward the server's last bytes. */
#define GRACE_MS 1000
/* A child's basic limit on address space, which includes the program and its libraries. */
#define MEMORY_BASE MIB(512)

/* This is not NULL if a sanitizer is linked in. Sanitizers reserve terabytes of address space, and
 * report on standard error. */
extern void sanitizer_function(void) __asm__("__sanitizer_print_stack_trace") __attribute__((weak));

/* ---- A new child ---- */

/* Renumbers the given descriptors from CHILD_CHANNEL upwards, and closes all higher ones. The
 * standard descriptors get the read end of a pipe that has no writer. */
static bool arrange_descriptors(struct descriptors given)
{
	const int end = CHILD_CHANNEL + (int)given.count;
	int dead[2];
	if (pipe(dead) || dup2(dead[0], STDIN_FILENO) < 0 || dup2(dead[0], STDOUT_FILENO) < 0 ||
		(!sanitizer_function && dup2(dead[0], STDERR_FILENO) < 0))
		return false;

	/* Move them in two steps, because one may have the number that another must get. */
	for (size_t i = 0; i < given.count; i++)
		given.items[i] = fcntl(given.items[i], F_DUPFD, end);
	for (size_t i = 0; i < given.count; i++)
		if (dup2(given.items[i], CHILD_CHANNEL + (int)i) < 0)
			return false;
	closefrom(end);
	return true;
}

static bool limit_memory(size_t extra)
{
	struct rlimit limit;
	if (getrlimit(RLIMIT_AS, &limit) != 0)
		return false;
	limit.rlim_cur = limit.rlim_max = MIN_OF(limit.rlim_cur, (rlim_t)(MEMORY_BASE + extra));
	return sanitizer_function || setrlimit(RLIMIT_AS, &limit) == 0;
}

static struct error *confine(
	struct op *op, const struct child_kind *kind, struct slice setup, size_t extra_memory)
{
	if (kind->prepare)
		TRY(kind->prepare(op, setup));
	if (!limit_memory(extra_memory))
		return op_fail(op, ERR_UNAVAILABLE, "cannot limit its memory: %m");
	if (kernel_has_seccomp() && !confine_process(kind->power))
		return op_fail(op, ERR_UNAVAILABLE, "the kernel refuses its seccomp filter");
	return NULL;
}

NORETURN static void run_child(const struct child_kind *kind, struct slice setup,
	size_t extra_memory, const struct descriptors *given)
{
	AUTO_OP(op, kind->name);
	if (prctl(PR_SET_PDEATHSIG, SIGKILL) || prctl(PR_SET_NAME, kind->name) ||
		!arrange_descriptors(*given))
		_exit(EXIT_FAILURE);

	struct error *err = confine(&op, kind, setup, extra_memory);
	if (child_tell(err ? slice_from_cstr(error_chain(&op.arena, err)) : CHILD_IS_READY) && !err)
		kind->run(&op, setup);
	_exit(EXIT_SUCCESS);
}

/* ---- The spawner ---- */

enum { REQUESTS, ENDINGS, FIRST_CHILD };

/* The spawner keeps a copy of each child's channel, on which it sees the server close its end. */
static struct pollfd watched[FIRST_CHILD + CHILDREN_MAX];
static struct {
	pid_t pid;
	uint64_t kill_ns; /* 0 while the server still uses the child */
} children[FIRST_CHILD + CHILDREN_MAX];
static size_t watched_count = FIRST_CHILD;

/* Reads one request and forks its child. If that fails, the spawner itself sends the reason on the
 * child's channel. */
static void spawn(const struct child_kind *kind)
{
	static char bytes[sizeof(struct spawn_request) + CHILD_SETUP_MAX];
	struct spawn_request request;
	struct descriptors given;
	const ssize_t len = descriptors_receive(STDIN_FILENO, bytes, sizeof(bytes), &given);
	if (len <= 0)
		_exit(EXIT_SUCCESS);
	const struct slice message = slice_of(bytes, (size_t)len);
	const struct slice setup = slice_from(message, sizeof(request));
	LOAD(&request, message, 0);

	while (kind && strcmp(kind->name, request.kind) != 0)
		kind = kind->next;
	pid_t pid = -1;
	errno = EAGAIN;
	if (kind && given.count && watched_count < ARRAY_SIZE(watched)) {
		if (kind->warm_up)
			kind->warm_up(setup);
		pid = fork();
	}
	if (pid == 0)
		run_child(kind, setup, request.extra_memory, &given);

	if (pid < 0 && given.count) {
		const struct slice reason = slice_from_cstr(strerror(errno));
		(void)descriptors_send(given.items[0], reason, &(struct descriptors){0});
	} else if (pid > 0) {
		watched[watched_count] = (struct pollfd){.fd = given.items[0]};
		children[watched_count].pid = pid;
		children[watched_count++].kill_ns = 0;
	}
	for (size_t i = pid > 0; i < given.count; i++)
		close(given.items[i]);
}

static void forget_ended(void)
{
	struct signalfd_siginfo info;
	while (read(watched[ENDINGS].fd, &info, sizeof(info)) > 0)
		continue;

	for (pid_t pid; (pid = waitpid(-1, NULL, WNOHANG)) > 0;)
		for (size_t i = FIRST_CHILD; i < watched_count; i++) {
			if (children[i].pid != pid)
				continue;
			if (watched[i].fd >= 0)
				close(watched[i].fd);
			watched[i] = watched[--watched_count];
			children[i] = children[watched_count];
			break;
		}
}

/* Kills the children whose channel the server closed GRACE_MS ago. Returns the timeout for the next
 * poll(). */
static int kill_abandoned(void)
{
	const uint64_t now = clock_monotonic_ns();
	int timeout_ms = -1;
	for (size_t i = FIRST_CHILD; i < watched_count; i++) {
		if (watched[i].revents) {
			close(watched[i].fd);
			watched[i] = (struct pollfd){.fd = -1};
			children[i].kill_ns = now + GRACE_MS * NS_PER_MS;
		}
		if (children[i].kill_ns && now >= children[i].kill_ns)
			kill(children[i].pid, SIGKILL);
		if (children[i].kill_ns)
			timeout_ms = GRACE_MS;
	}
	return timeout_ms;
}

/* A service manager or a terminal signals all processes at once, but the server needs its children
 * until it has stopped. The spawner ends when the server's end of its input is closed. */
static int block_signals(void)
{
	static const int blocked[] = {SIGTERM, SIGINT, SIGHUP, SIGPIPE};
	sigset_t signals;
	sigemptyset(&signals);
	sigaddset(&signals, SIGCHLD);
	const int endings = signalfd(-1, &signals, SFD_NONBLOCK);

	for (size_t i = 0; i < ARRAY_SIZE(blocked); i++)
		sigaddset(&signals, blocked[i]);
	if (endings < 0 || signal(SIGCHLD, SIG_DFL) == SIG_ERR ||
		sigprocmask(SIG_SETMASK, &signals, NULL))
		_exit(EXIT_FAILURE);
	return endings;
}

void spawner_main(const struct child_kind *kinds)
{
	closefrom(STDERR_FILENO + 1);
	(void)prctl(PR_SET_NAME, "holdfast-spawn");
	hash_map_set_seed(random_u64());
	watched[REQUESTS] = (struct pollfd){.fd = STDIN_FILENO, .events = POLLIN};
	watched[ENDINGS] = (struct pollfd){.fd = block_signals(), .events = POLLIN};

	for (int timeout_ms = -1;;) {
		if (poll(watched, watched_count, timeout_ms) < 0 && errno != EINTR)
			_exit(EXIT_FAILURE);
		timeout_ms = kill_abandoned();
		if (watched[ENDINGS].revents)
			forget_ended();
		if (watched[REQUESTS].revents)
			spawn(kinds);
	}
}
