#pragma once

/* Blocks on a client's socket. All waits for one reply share a deadline, so a peer cannot extend it
 * by sending slowly. */

#include "base/op.h"

struct socket_wait {
	uint64_t deadline_ns;
	uint64_t grace_ns; /* how long to go on waiting after cancellation */
	bool is_cancelled;
};

/* The deadline is the timeout or the operation's deadline, whichever is first. */
struct socket_wait socket_wait_begin(const struct op *op, uint64_t timeout_ns);

/* Waits for poll() events, or fails with ERR_TIMEOUT. A readable `cancel_fd` gives ERR_CANCELLED;
 * -1 means that nothing cancels the wait. */
MUST_CHECK struct error *socket_wait_for(
	struct op *op, struct socket_wait *wait, int fd, short events, int cancel_fd);
