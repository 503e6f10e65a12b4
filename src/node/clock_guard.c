/* Compares the clock with a trusted time, which advances with the boot clock. The trusted time
 * survives a restart as the modification time of an empty file, which can be set on a full disk
 * too. */

#include "node/clock_guard.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/health.h"
#include "base/sync.h"

#define HOUR_US (3600 * US_PER_S)
#define PAUSE_US (72 * HOUR_US)
#define SKEW_US (60 * US_PER_S)

HEALTH_SIGNAL(has_jumped, HEALTH_STORAGE, 1,
	"the clock has jumped, or the node was off for long, so pruning, expiry and the erasure of "
	"deleted mail pause for three days; correct the clock or, if it is right, run holdfastctl "
	"clock accept",
	.traits = HEALTH_IS_LOCAL);
HEALTH_SIGNAL(cannot_record, HEALTH_STORAGE, 3,
	"a jump of the clock during a restart would not be noticed", .traits = HEALTH_IS_LOCAL);

uint64_t clock_max_jump_ms;

static struct mutex lock = MUTEX_INIT;
static char path[PATH_MAX];
static uint64_t trusted_us, trusted_at_ns, recorded_us;

static uint64_t distance(uint64_t a, uint64_t b)
{
	return a > b ? a - b : b - a;
}

static void record(void)
{
	AUTO_OP(op, "clock");
	const struct timespec time = {.tv_sec = (time_t)(trusted_us / US_PER_S)};
	struct error *err = NULL;
	int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	if (fd < 0 || futimens(fd, (const struct timespec[]){time, time}) != 0)
		err = op_fail(&op, ERR_UNAVAILABLE, "cannot set the time of %s: %m", path);
	else
		recorded_us = trusted_us;
	if (fd >= 0)
		close(fd);
	health_record(&cannot_record, &op, err);
}

static void trust(uint64_t now_us)
{
	trusted_us = now_us;
	trusted_at_ns = clock_boottime_ns();
	health_clear(&has_jumped);
	if (distance(now_us, recorded_us) > SKEW_US)
		record();
}

void clock_guard_init(const char *data_directory)
{
	struct stat status;
	(void)snprintf(path, sizeof(path), "%s/CLOCK", data_directory);
	trusted_us = stat(path, &status) == 0 ? (uint64_t)status.st_mtime * US_PER_S
					      : clock_realtime_us();
	trusted_at_ns = clock_boottime_ns();
	clock_is_trusted();
}

bool clock_is_trusted(void)
{
	char detail[64];
	if (!path[0])
		return true;
	AUTO_LOCK(&lock);
	const uint64_t now_us = clock_realtime_us();
	const uint64_t passed_us = (clock_boottime_ns() - trusted_at_ns) / 1000;
	const uint64_t jump_us = distance(now_us, trusted_us + passed_us);
	if (!clock_max_jump_ms || jump_us <= MAX_OF(clock_max_jump_ms * 1000, HOUR_US) ||
		passed_us > PAUSE_US) {
		trust(now_us);
		return true;
	}
	(void)snprintf(detail, sizeof(detail), "it is %llu h %s than expected",
		(unsigned long long)(jump_us / HOUR_US),
		now_us > trusted_us + passed_us ? "later" : "earlier");
	health_raise(&has_jumped, detail);
	return false;
}

void clock_accept(void)
{
	AUTO_LOCK(&lock);
	trust(clock_realtime_us());
}

uint64_t clock_guarded_us(void)
{
	if (!path[0])
		return clock_realtime_us();

	mutex_lock(&lock);
	const uint64_t expected_us = trusted_us + (clock_boottime_ns() - trusted_at_ns) / 1000;
	mutex_unlock(&lock);
	return clock_is_in_future(expected_us) && !clock_is_trusted() ? expected_us
								      : clock_realtime_us();
}

bool clock_is_in_future(uint64_t time_us)
{
	return time_us > clock_realtime_us() + SKEW_US;
}
