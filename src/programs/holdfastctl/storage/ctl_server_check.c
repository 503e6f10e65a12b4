#include "programs/holdfastctl/storage/ctl_server_check.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#define CANNOT_RUN 127

struct error *server_program_open(struct op *op, int *ret_program)
{
	char self[PATH_MAX] = "";
	if (readlink("/proc/self/exe", self, sizeof(self) - 1) < 0)
		return op_fail(op, ERR_UNAVAILABLE, "cannot read /proc/self/exe: %m");
	const char *own = dirname(self), *path = secure_getenv("PATH");
	struct slice folder,
		rest = slice_printf(&op->arena, "%s:%s/../sbin:%s", own, own, path ? path : "");

	while (slice_split(&rest, ':', &folder)) {
		*ret_program =
			open(arena_printf(&op->arena, SLICE_FMT "/holdfastd", SLICE_ARG(folder)),
				O_PATH | O_CLOEXEC);
		if (*ret_program >= 0)
			return NULL;
	}
	return op_fail(op, ERR_NOT_FOUND,
		"cannot find holdfastd, which must check the new settings; add its folder to PATH");
}

struct error *server_program_check(struct op *op, int program, const char *config_path)
{
	char name[] = "holdfastd", check[] = "--check";
	char *const arguments[] = {
		name, check, arena_printf(&op->arena, "--config=%s", config_path), NULL};
	const uid_t user = geteuid();
	const gid_t group = getegid();
	const pid_t child = fork();
	if (child < 0)
		return op_fail(op, ERR_UNAVAILABLE, "cannot run holdfastd: %m");
	if (child == 0) {
		if (dup2(open("/dev/null", O_WRONLY | O_CLOEXEC), STDOUT_FILENO) >= 0 &&
			setresgid(group, group, group) == 0 && setresuid(user, user, user) == 0)
			fexecve(program, arguments, environ);
		_exit(CANNOT_RUN);
	}

	int status;
	while (waitpid(child, &status, 0) < 0)
		if (errno != EINTR)
			return op_fail(op, ERR_UNAVAILABLE, "cannot wait for holdfastd: %m");
	if (WIFEXITED(status) && WEXITSTATUS(status) == CANNOT_RUN)
		return op_fail(op, ERR_UNAVAILABLE, "the server's user cannot run holdfastd");
	return status ? op_fail(op, ERR_INVALID,
				"`holdfastd --check` refuses %s when the server's user runs it",
				config_path)
		      : NULL;
}
