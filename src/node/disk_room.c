#include "node/disk_room.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#define ZFS_MAGIC 0x2fc12fc1

static char data[PATH_MAX];
static uint64_t kept;

void disk_room_init(const char *data_directory, uint64_t kept_bytes)
{
	if (!realpath(data_directory, data))
		(void)snprintf(data, sizeof(data), "%s", data_directory);
	kept = kept_bytes;
}

uint64_t disk_room_kept_bytes(void)
{
	return kept;
}

const char *disk_data_directory(void)
{
	return data;
}

int disk_open_scratch_file(const char *directory)
{
	char path[PATH_MAX + sizeof("/scratch.XXXXXX")];
	if (!directory)
		directory = *data ? data : "/tmp";
	int fd = open(directory, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
	/* NFS and older overlay file systems lack O_TMPFILE. */
	if (fd >= 0 || (errno != EOPNOTSUPP && errno != EISDIR))
		return fd;
	(void)snprintf(path, sizeof(path), "%s/scratch.XXXXXX", directory);
	fd = mkostemp(path, O_CLOEXEC);
	if (fd < 0 || unlink(path) == 0)
		return fd;
	const int cause = errno;
	close(fd);
	errno = cause;
	return -1;
}

bool disk_is_that_of_data(const char *path)
{
	struct stat own, other;
	return stat(data, &own) == 0 && stat(path, &other) == 0 && own.st_dev == other.st_dev;
}

static uint64_t free_bytes(const struct statfs *disk)
{
	return (uint64_t)disk->f_bavail * (uint64_t)disk->f_frsize;
}

/* Returns true if `path` may share its free space with the file system `own`. Btrfs subvolumes and
 * ZFS datasets have device numbers of their own, but run out of space together. */
static bool may_share_pool(const struct statfs *own, const char *path, uint64_t wanted)
{
	struct statfs other;
	return (own->f_type == BTRFS_SUPER_MAGIC || own->f_type == ZFS_MAGIC) &&
	       statfs(path, &other) == 0 && other.f_type == own->f_type &&
	       free_bytes(&other) < wanted;
}

struct error *disk_require_room(struct op *op, const char *directory, uint64_t bytes)
{
	struct statfs disk;
	if (!kept || statfs(data, &disk) != 0 || free_bytes(&disk) >= kept + bytes)
		return NULL;
	if (directory && !disk_is_that_of_data(directory) &&
		!may_share_pool(&disk, directory, kept + bytes))
		return NULL;
	return op_fail(op, ERR_LIMIT,
		"not enough disk space: %llu MiB are free, and %llu MiB are kept for mail (four "
		"times rocksdb.min_free)",
		(unsigned long long)(free_bytes(&disk) >> 20), (unsigned long long)(kept >> 20));
}
