#pragma once

/* Queries about this node's sessions, for code outside the protocol front ends. */

#include "base/uuid.h"

/* Is a session of this node logged in to the account? Thread-safe. */
bool account_has_sessions(struct uuid account);
