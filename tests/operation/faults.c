/* A library for LD_PRELOAD that makes one system call fail on the files of one folder. The symbolic
 * link $HOLDFAST_FAULT says which, as "CALL FOLDER"; without the link, nothing fails. */

#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#define REAL(name) ((__typeof__(&(name)))dlsym(RTLD_NEXT, #name))

static bool fails(const char *call, const char *path)
{
	char fault[PATH_MAX] = "";
	const char *link = getenv("HOLDFAST_FAULT");
	const size_t length = strlen(call);
	const int before = errno;
	const bool is_hit = link && readlink(link, fault, sizeof(fault) - 1) > 0 &&
			    strncmp(fault, call, length) == 0 && fault[length] == ' ' &&
			    strstr(path, fault + length + 1);
	errno = is_hit ? EIO : before;
	return is_hit;
}

static bool fails_on(const char *call, int fd)
{
	char name[32], path[PATH_MAX] = "";
	(void)snprintf(name, sizeof(name), "/proc/self/fd/%d", fd);
	return fd >= 0 && readlink(name, path, sizeof(path) - 1) > 0 && fails(call, path);
}

int open64(const char *path, int flags, ...)
{
	va_list arguments;
	va_start(arguments, flags);
	const mode_t mode =
		flags & O_CREAT || (flags & O_TMPFILE) == O_TMPFILE ? va_arg(arguments, mode_t) : 0;
	va_end(arguments);
	return fails("open", path) ? -1 : REAL(open64)(path, flags, mode);
}

ssize_t write(int fd, const void *bytes, size_t count)
{
	return fails_on("write", fd) ? -1 : REAL(write)(fd, bytes, count);
}

int fsync(int fd)
{
	return fails_on("fsync", fd) ? -1 : REAL(fsync)(fd);
}

int fdatasync(int fd)
{
	return fails_on("fdatasync", fd) ? -1 : REAL(fdatasync)(fd);
}

int rename(const char *from, const char *to)
{
	return fails("rename", to) ? -1 : REAL(rename)(from, to);
}

void *mmap64(void *at, size_t size, int protection, int flags, int fd, off64_t offset)
{
	return fails_on("mmap", fd) ? MAP_FAILED
				    : REAL(mmap64)(at, size, protection, flags, fd, offset);
}

int connect(int fd, __CONST_SOCKADDR_ARG address, socklen_t size)
{
	int type = 0;
	socklen_t length = sizeof(type);
	(void)getsockopt(fd, SOL_SOCKET, SO_TYPE, &type, &length);
	return type == SOCK_STREAM && fails_on("connect", fd) ? -1
							      : REAL(connect)(fd, address, size);
}
