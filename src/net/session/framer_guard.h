#pragma once

/* Keeps a failed bounds check in a protocol's framer from ending the process. A framer holds no
 * lock, allocates nothing and changes only its own state, so jumping out of it skips no clean-up.
 */

#include "net/session/session.h"

/* Only the server calls this, before it listens. Unit tests and fuzzers keep the abort. */
void framer_guard_enable(void);

/* Calls protocol->feed. False: a check has failed and is reported; never use `framer` again. */
MUST_CHECK bool framer_guard_feed(const struct protocol *protocol, void *framer, unsigned mode,
	struct slice input, struct frame *ret_frame);
