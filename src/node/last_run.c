#include "node/last_run.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/file.h"
#include "base/log.h"

uint64_t last_run_age_ns(const char *folder, const char *name)
{
	AUTO_OP(op, "last run");
	const uint64_t now_s = clock_realtime_us() / US_PER_S;
	struct stat status;
	if (stat(arena_printf(&op.arena, "%s/%s", folder, name), &status) == 0 &&
		(uint64_t)status.st_mtime <= now_s)
		return (now_s - (uint64_t)status.st_mtime) * NS_PER_S;

	last_run_record(folder, name);
	return 0;
}

void last_run_record(const char *folder, const char *name)
{
	AUTO_OP(op, "last run");
	const char *path = arena_printf(&op.arena, "%s/%s", folder, name);
	const struct timespec time = {.tv_sec = (time_t)(clock_realtime_us() / US_PER_S)};
	const int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	if (fd < 0 || futimens(fd, (const struct timespec[]){time, time}) != 0)
		log_info(&op, "last-run-unrecorded",
			FIELD_ERROR(&op, file_fail(&op, "set the time of", path)));
	if (fd >= 0)
		close(fd);
}
