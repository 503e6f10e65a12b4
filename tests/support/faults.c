/* A library for LD_PRELOAD that makes one system call fail on the files of one folder. The symbolic
 * link $HOLDFAST_FAULT says which, as "CALL FOLDER"; without the link, nothing fails.
 *
 * If $HOLDFAST_SYNCS names a folder, it also records there what each sync has made durable. */

#define _GNU_SOURCE
#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <limits.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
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

/* Writes "size INODE BYTES" for a file, or "entry INODE CHILD NAME" for each entry of a folder. */
static void describe(FILE *out, int fd, const char *records)
{
	char self[32], kept[PATH_MAX];
	struct stat status;
	if (fstat(fd, &status) != 0)
		abort();
	(void)snprintf(self, sizeof(self), "/proc/self/fd/%d", fd);

	DIR *folder = opendir(self);
	if (folder) {
		for (const struct dirent *entry; (entry = readdir(folder));)
			fprintf(out, "entry %lu %lu %s\n", status.st_ino, entry->d_ino,
				entry->d_name);
		closedir(folder);
		return;
	}

	/* A link keeps the inode's number from being reused. It exists already at a second sync. */
	(void)snprintf(kept, sizeof(kept), "%s/%lu", records, status.st_ino);
	(void)linkat(AT_FDCWD, self, AT_FDCWD, kept, AT_SYMLINK_FOLLOW);
	fprintf(out, "size %lu %ld\n", status.st_ino, status.st_size);
}

/* Only what was written before the call is durable, and only once the call has returned. */
static int record_sync(int (*sync)(int), int fd)
{
	const char *records = getenv("HOLDFAST_SYNCS");
	char *text, path[PATH_MAX];
	size_t length;
	if (!records)
		return sync(fd);

	FILE *out = open_memstream(&text, &length);
	describe(out, fd, records);
	fclose(out);

	(void)snprintf(path, sizeof(path), "%s/log", records);
	const int log = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
	if (sync(fd) != 0 || write(log, text, length) != (ssize_t)length)
		abort();
	free(text);
	return close(log);
}

int fsync(int fd)
{
	return fails_on("fsync", fd) ? -1 : record_sync(REAL(fsync), fd);
}

int fdatasync(int fd)
{
	return fails_on("fdatasync", fd) ? -1 : record_sync(REAL(fdatasync), fd);
}

static int sync_one(const char *path, const struct stat *status, int type)
{
	const int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	return fd < 0 ? 0 : fsync(fd) | close(fd); /* a socket, or a file that has just gone */
}

/* $HOLDFAST_DISK stands for the whole file system. */
int syncfs(int fd)
{
	const char *disk = getenv("HOLDFAST_DISK");
	return disk ? ftw(disk, sync_one, 16) : REAL(syncfs)(fd);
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
