/* A library for LD_PRELOAD with faults that we know no real cause for. The symbolic link
 * $HOLDFAST_PLANTED says which, as "KIND TEXT"; without the link there is none. */

#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#define REAL(name) ((__typeof__(&(name)))dlsym(RTLD_NEXT, #name))

static bool is_hit(const char *kind, const void *bytes, size_t count)
{
	char fault[PATH_MAX] = "";
	const char *link = getenv("HOLDFAST_PLANTED"), *text = fault + strlen(kind) + 1;
	return link && readlink(link, fault, sizeof(fault) - 1) > 0 &&
	       strncmp(fault, kind, strlen(kind)) == 0 && memmem(bytes, count, text, strlen(text));
}

/* NOLINTNEXTLINE(misc-no-recursion): a stack overflow is the hardest crash to report. */
static int overflow(int depth)
{
	volatile char frame[1024] = {1};
	return depth == INT_MAX ? 0 : overflow(depth + 1) + frame[0];
}

static void on_output(const void *bytes, size_t count)
{
	if (is_hit("overflow", bytes, count))
		overflow(0);
	if (is_hit("abort", bytes, count))
		abort();
	while (is_hit("stall", bytes, count))
		usleep(10000);
}

ssize_t write(int fd, const void *bytes, size_t count)
{
	on_output(bytes, count);
	return REAL(write)(fd, bytes, count);
}

ssize_t send(int fd, const void *bytes, size_t count, int flags)
{
	on_output(bytes, count);
	return REAL(send)(fd, bytes, count, flags);
}

int epoll_wait(int fd, struct epoll_event *events, int count, int timeout)
{
	char thread[16] = "";
	prctl(PR_GET_NAME, thread);
	while (is_hit("hang", thread, sizeof(thread)))
		usleep(10000);
	return REAL(epoll_wait)(fd, events, count, timeout);
}

/* A bad sector in the middle of a file. */
ssize_t pread(int fd, void *bytes, size_t count, off_t offset)
{
	char name[32], path[PATH_MAX] = "";
	struct stat file;
	(void)snprintf(name, sizeof(name), "/proc/self/fd/%d", fd);
	if (readlink(name, path, sizeof(path)) > 0 && is_hit("sector", path, sizeof(path)) &&
		fstat(fd, &file) == 0 && offset <= file.st_size / 2 &&
		offset + (off_t)count > file.st_size / 2) {
		errno = EIO;
		return -1;
	}
	return REAL(pread)(fd, bytes, count, offset);
}

/* A crash on what was read. Our own code calls this form, and RocksDB the other. */
ssize_t pread64(int fd, void *bytes, size_t count, off64_t offset)
{
	const ssize_t got = REAL(pread64)(fd, bytes, count, offset);
	if (got > 0 && is_hit("read", bytes, (size_t)got))
		abort();
	return got;
}
