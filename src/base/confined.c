/* The child reads standard input, and writes its output, or with EX_DATAERR the parser's error. */

#include "base/confined.h"

#include <errno.h>
#include <seccomp.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <sysexits.h>
#include <unistd.h>

#include "base/buf.h"

#define LIFETIME_S 20
#define RESULT_MAX KIB(256)
/* Of address space, which includes the program and its libraries. */
#define MEMORY_BASE MIB(512)
#define MEMORY_PER_INPUT_BYTE 8

/* False unless the end comes within `max` bytes. */
static bool read_to_end(int descriptor, size_t max, struct buf *out)
{
	ssize_t len = -1;
	while (out->len <= max && (len = read(descriptor, buf_reserve(out, KIB(64)), KIB(64))) > 0)
		out->len += (size_t)len;
	return len == 0 || (len < 0 && errno == ECONNRESET);
}

bool confine_process(void)
{
	static const int allowed[] = {SCMP_SYS(read), SCMP_SYS(write), SCMP_SYS(brk),
		SCMP_SYS(mmap), SCMP_SYS(mremap), SCMP_SYS(munmap), SCMP_SYS(futex),
		SCMP_SYS(getrandom), SCMP_SYS(clock_gettime), SCMP_SYS(sigaltstack),
		SCMP_SYS(exit_group)};
	/* An error instead of a kill, because libraries look for time zones and locales. */
	scmp_filter_ctx filter = seccomp_init(SCMP_ACT_ERRNO(EPERM));
	bool is_confined = filter != NULL;
	closefrom(STDERR_FILENO);
	alarm(LIFETIME_S);
	for (size_t i = 0; is_confined && i < ARRAY_SIZE(allowed); i++)
		is_confined = seccomp_rule_add(filter, SCMP_ACT_ALLOW, allowed[i], 0) == 0;
	is_confined = is_confined && seccomp_load(filter) == 0;
	seccomp_release(filter);
	return is_confined;
}

/* Defined if a sanitizer is linked in. Those reserve terabytes. */
extern void sanitizer_function(void) __asm__("__sanitizer_print_stack_trace") __attribute__((weak));

static bool limit_memory(size_t input_bytes)
{
	struct rlimit limit;
	if (getrlimit(RLIMIT_AS, &limit) != 0)
		return false;
	limit.rlim_cur = limit.rlim_max =
		MIN_OF(limit.rlim_cur, (rlim_t)(MEMORY_BASE + MEMORY_PER_INPUT_BYTE * input_bytes));
	return sanitizer_function || setrlimit(RLIMIT_AS, &limit) == 0;
}

void confined_main(size_t input_max, confined_parser parse)
{
	AUTO_OP(op, "confined");
	struct buf input = buf_in(&op.arena);
	struct slice result = SLICE_NONE;
	alarm(LIFETIME_S);
	if (!read_to_end(STDIN_FILENO, input_max, &input) || !limit_memory(input.len) ||
		!confine_process())
		_exit(EX_OSERR);
	struct error *err = parse(&op, buf_as_slice(&input), &result);
	if (err)
		result = slice_from_cstr(err->message);
	if (write(STDOUT_FILENO, result.ptr, result.len) != (ssize_t)result.len)
		_exit(EX_IOERR);
	_exit(err ? EX_DATAERR : EX_OK);
}

/* Returns 0 or an error number. The environment stays behind, because it may hold secrets. */
static int spawn_child(struct arena *arena, const char *option, int channel, pid_t *ret_child)
{
	char name[] = "holdfastd";
	const char *libraries = secure_getenv("LD_LIBRARY_PATH");
	char *environment[] = {
		libraries ? arena_printf(arena, "LD_LIBRARY_PATH=%s", libraries) : NULL, NULL};
	posix_spawn_file_actions_t files;
	posix_spawnattr_t attributes;
	sigset_t none;
	/* The server's threads block every signal, and the child needs its alarm. */
	sigemptyset(&none);
	posix_spawnattr_init(&attributes);
	posix_spawnattr_setsigmask(&attributes, &none);
	posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK);
	posix_spawn_file_actions_init(&files);
	int failure = posix_spawn_file_actions_adddup2(&files, channel, STDIN_FILENO);
	if (!failure)
		failure = posix_spawn_file_actions_adddup2(&files, channel, STDOUT_FILENO);
	if (!failure)
		failure = posix_spawn(ret_child, "/proc/self/exe", &files, &attributes,
			(char *[]){name, arena_cstr(arena, slice_from_cstr(option)), NULL},
			environment);
	posix_spawn_file_actions_destroy(&files);
	posix_spawnattr_destroy(&attributes);
	return failure;
}

static struct error *collect_result(
	struct op *op, pid_t child, int output, struct confined_result *ret_result)
{
	struct buf result = buf_in(&op->arena);
	int status;
	bool is_whole = read_to_end(output, RESULT_MAX, &result);
	if (!is_whole)
		kill(child, SIGKILL);
	if (waitpid(child, &status, 0) != child)
		return op_fail(op, ERR_UNAVAILABLE, "cannot wait for its parser: %m");
	if (!is_whole || WIFSIGNALED(status))
		return op_fail(op, ERR_INVALID, "its parser crashed, or exceeded a limit");
	if (WEXITSTATUS(status) != EX_OK && WEXITSTATUS(status) != EX_DATAERR)
		return op_fail(op, ERR_UNAVAILABLE, "its parser ended with status %d",
			WEXITSTATUS(status));
	*ret_result =
		(struct confined_result){buf_as_slice(&result), WEXITSTATUS(status) == EX_DATAERR};
	return NULL;
}

/* The child reads all of it before it writes anything. If it has ended, its status says why. */
static bool send_input(int channel, const struct slice *pieces, size_t count)
{
	for (size_t i = 0; i < count; i++)
		for (struct slice rest = pieces[i]; rest.len;) {
			const ssize_t sent = send(channel, rest.ptr, rest.len, MSG_NOSIGNAL);
			if (sent < 0)
				return errno == EPIPE || errno == ECONNRESET;
			rest = slice_from(rest, (size_t)sent);
		}
	return shutdown(channel, SHUT_WR) == 0;
}

static struct error *abandon_child(struct op *op, pid_t child)
{
	struct error *err = op_fail(op, ERR_UNAVAILABLE, "cannot pass it to its parser: %m");
	kill(child, SIGKILL);
	waitpid(child, NULL, 0);
	return err;
}

/* The input goes through a socket: the unit forbids memory files, because they can be executed. */
struct error *confined_run(struct op *op, const char *option, const struct slice *pieces,
	size_t count, struct confined_result *ret_result)
{
	int ends[2];
	pid_t child = 0;
	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0)
		return op_fail(op, ERR_UNAVAILABLE, "cannot pass it to its parser: %m");
	const int failure = spawn_child(&op->arena, option, ends[1], &child);
	close(ends[1]);

	struct error *err;
	if (failure)
		err = op_fail(
			op, ERR_UNAVAILABLE, "cannot start its parser: %s", strerror(failure));
	else if (!send_input(ends[0], pieces, count))
		err = abandon_child(op, child);
	else
		err = collect_result(op, child, ends[0], ret_result);
	close(ends[0]);
	return err;
}
