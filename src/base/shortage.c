#include "base/shortage.h"

#include <errno.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/health.h"

/* How long a shortage is remembered. It equals the queue's longest pause between retries, so that
 * the retries run while the number of workers is still reduced. */
#define LASTS_NS (3600 * NS_PER_S)
#define RESERVE_MAX ((rlim_t)4096)

HEALTH_SIGNAL(no_tasks, HEALTH_SERVICE, 1,
	"a thread or process could not start within the last hour, which delays mail; raise the "
	"limit on tasks (TasksMax, ulimit -u or the container's pids limit), or add memory",
	.traits = HEALTH_IS_LOCAL, .lasts_ns = LASTS_NS);
HEALTH_SIGNAL(no_descriptors, HEALTH_SERVICE, 1,
	"file descriptors ran short within the last hour, which refuses connections and delays "
	"mail; raise the limit (LimitNOFILE, ulimit -Hn or --ulimit nofile)",
	.traits = HEALTH_IS_LOCAL, .lasts_ns = LASTS_NS);

static _Atomic uint64_t no_tasks_ns;

void shortage_of_tasks(const char *name)
{
	no_tasks_ns = clock_monotonic_ns();
	health_raise(&no_tasks, name);
}

uint64_t shortage_of_tasks_ns(void)
{
	const uint64_t last_ns = no_tasks_ns;
	return last_ns && clock_monotonic_ns() - last_ns < LASTS_NS ? last_ns : 0;
}

bool shortage_of_descriptors(int number)
{
	if (number != EMFILE && number != ENFILE)
		return false;
	health_raise(
		&no_descriptors, number == ENFILE ? "the system's fs.file-max is reached" : "");
	return true;
}

/* The kernel hands out the lowest free number, so all lower ones are in use. */
bool descriptor_is_spare(int fd)
{
	struct rlimit limit;
	if (fd >= 0) {
		if (getrlimit(RLIMIT_NOFILE, &limit) != 0 ||
			(rlim_t)fd < limit.rlim_cur - MIN_OF(limit.rlim_cur / 4, RESERVE_MAX))
			return true;
		errno = EMFILE;
	}
	shortage_of_descriptors(errno);
	return false;
}

bool spare_socket_pair(int type, int ret_ends[static 2])
{
	if (socketpair(AF_UNIX, type | SOCK_CLOEXEC, 0, ret_ends) != 0)
		return descriptor_is_spare(-1);
	if (descriptor_is_spare(ret_ends[1]))
		return true;
	close(ret_ends[0]);
	close(ret_ends[1]);
	return false;
}
