/* Records the time of the newest backup in the data directory. */

#include "storage/checkpoint/last_backup.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/clock_guard.h"
#include "base/file.h"
#include "base/clock.h"

static const char *path_in(struct op *op, const char *data)
{
	return arena_printf(&op->arena, "%s/LAST_BACKUP", data);
}

struct error *last_backup_record(struct op *op, const char *data, uint64_t taken_us)
{
	const char *path = path_in(op, data);
	const struct timespec taken = {.tv_sec = (time_t)(taken_us / US_PER_S)};
	if (taken_us < last_backup_us(op, data))
		return NULL;
	int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	if (fd < 0)
		return file_fail(op, "create", path);
	struct error *err = futimens(fd, (const struct timespec[]){taken, taken}) == 0
				    ? NULL
				    : file_fail(op, "set the time of", path);
	close(fd);
	return err;
}

uint64_t last_backup_us(struct op *op, const char *data)
{
	struct stat status;
	const uint64_t taken_us =
		stat(path_in(op, data), &status) == 0 ? (uint64_t)status.st_mtime * US_PER_S : 0;
	return clock_is_in_future(taken_us) ? 0 : taken_us;
}
