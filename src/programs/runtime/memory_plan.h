#pragma once

/* Derives the sizes of caches and budgets from memory.limit. */

#include "base/config/config.h"

extern const struct setting memory_settings[];

/* Call this after the settings are loaded. ERR_INVALID: memory.limit is invalid. */
MUST_CHECK struct error *memory_plan_make(struct op *op, const struct config *config);

/* Applies the plan again. Call it after a reload, which may have reset a setting to its default. */
void memory_plan_apply(const struct config *config);

/* The lowest memory limit of a process's cgroups and their parents; UINT64_MAX: none. `membership`
 * is the text of /proc/PID/cgroup. */
uint64_t cgroup_memory_limit(struct op *op, const char *mount, struct slice membership);
