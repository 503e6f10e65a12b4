#pragma once

/* Warnings about settings that are valid but probably unintended. `--check` prints them, and a
 * starting server logs them. */

#include "base/config/config.h"

#define CONFIG_WARNINGS_MAX 16

/* Returns the number of warnings. Each is a sentence in the operation's arena. */
size_t config_warnings(
	struct op *op, const struct config *config, const char *ret_lines[CONFIG_WARNINGS_MAX]);

/* Returns "expires on 2026-12-01" or "expired on …", or NULL for 0. */
const char *describe_expiry(struct arena *arena, uint64_t end_us);
