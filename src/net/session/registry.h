#pragma once

/* What the list of sessions tells code that serves none. */

#include "base/uuid.h"

/* Is a session of this node logged in to the account? Thread-safe. */
bool account_has_sessions(struct uuid account);
