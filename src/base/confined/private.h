#pragma once

/* What the files of this folder share. */

#include "base/confined/child.h"

/* The spawner is this program, started under this name. It reads requests from standard input. */
#define SPAWNER_NAME "holdfast-spawner"

/* A child's first message is this, or the reason why it cannot start. */
#define CHILD_IS_READY SLICE("ready")

/* It is followed by the setup, and comes with the channel and the child's other descriptors. */
struct spawn_request {
	char kind[16];
	size_t extra_memory;
};

NORETURN void spawner_main(const struct child_kind *kinds);

bool kernel_has_seccomp(void);

/* Installs the filter, for good. */
MUST_CHECK bool confine_process(enum child_power power);
