#pragma once

/* Derives the sizes of caches and budgets from memory.limit. */

#include "base/config/config.h"

extern const struct setting memory_settings[];

/* After the settings are loaded. ERR_INVALID: memory.limit is wrong. */
MUST_CHECK struct error *memory_plan_make(struct op *op, const struct config *config);

/* After a reload, which may have put a default back. */
void memory_plan_apply(const struct config *config);

/* The lowest memory limit of a process's cgroups and their parents; UINT64_MAX: none. `membership`
 * is the text of /proc/PID/cgroup. */
uint64_t cgroup_memory_limit(struct op *op, const char *mount, struct slice membership);
