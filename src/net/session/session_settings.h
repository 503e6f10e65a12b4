#pragma once

/* Settings of sessions and lanes. */

#include "base/setting.h"

extern const struct setting session_settings[];

/* The end of session.shutdown_grace if it begins now, on the monotonic clock. */
uint64_t session_shutdown_deadline_ns(void);
