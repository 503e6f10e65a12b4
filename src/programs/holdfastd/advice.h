#pragma once

/* What the settings allow, and an operator hardly means: told by `--check` and at the start. */

#include "base/config/config.h"

#define ADVICE_MAX 16

/* One sentence each, in the arena. */
size_t advice_on(struct op *op, const struct config *config, const char *ret_lines[ADVICE_MAX]);

/* "has ended on 2026-12-01" when a certificate ends so soon that somebody should know; else NULL.
 */
const char *advice_on_end(struct arena *arena, uint64_t end_us);
