#pragma once

#include "base/slice.h"

/* Parses a time such as 2026-02-07T21:52:25.5+01:00 into seconds since 1970, and drops the
 * fraction. It is as lenient as strptime(): digits may lack their padding, and 30 February is a day
 * in March. Thread-safe. */
bool rfc3339_parse(struct slice text, int64_t *ret_seconds);
