#pragma once

/* What the files of this folder share. */

#include "base/confined/child.h"

/* The spawner is this program, started under this name. It reads requests from standard input. */
#define SPAWNER_NAME "holdfast-spawner"

/* A child's first message is this, or the reason why it cannot start. */
#define CHILD_IS_READY SLICE("ready")

/* A request to the spawner. The setup bytes follow it in the same message, which also carries the
 * child's channel and other descriptors. */
struct spawn_request {
	char kind[16];
	size_t extra_memory;
};

NORETURN void spawner_main(const struct child_kind *kinds);

bool kernel_has_seccomp(void);

/* Installs the seccomp filter in the calling process. This cannot be undone. */
MUST_CHECK bool confine_process(enum child_power power);
