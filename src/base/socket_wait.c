#include "base/socket_wait.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>

#include "base/clock.h"

struct socket_wait socket_wait_begin(const struct op *op, uint64_t timeout_ns)
{
	uint64_t left_ns = op_time_left_ns(op);
	return (struct socket_wait){
		.deadline_ns = clock_monotonic_ns() + MIN_OF(timeout_ns, left_ns)};
}

struct error *socket_wait_for(
	struct op *op, struct socket_wait *wait, int fd, short events, int cancel_fd)
{
	for (;;) {
		uint64_t now = clock_monotonic_ns();
		if (now >= wait->deadline_ns)
			return wait->is_cancelled
				       ? op_fail(op, ERR_CANCELLED, "the server is shutting down")
				       : op_fail(op, ERR_TIMEOUT, "timed out");
		struct pollfd fds[] = {{.fd = fd, .events = events},
			{.fd = wait->is_cancelled ? -1 : cancel_fd, .events = POLLIN}};
		uint64_t ms = (wait->deadline_ns - now) / NS_PER_MS + 1;
		if (poll(fds, ARRAY_SIZE(fds), (int)MIN_OF(ms, INT_MAX)) < 0 && errno != EINTR)
			return op_fail(op, ERR_UNAVAILABLE, "poll: %s", strerror(errno));
		if (fds[1].revents) {
			wait->is_cancelled = true;
			now = clock_monotonic_ns();
			wait->deadline_ns = MIN_OF(wait->deadline_ns, now + wait->grace_ns);
		} else if (fds[0].revents) {
			return NULL;
		}
	}
}
