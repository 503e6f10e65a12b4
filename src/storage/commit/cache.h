#pragma once

/* The cache of accounts' heads. commit_settings.cached_accounts limits it too. */

#include "storage/commit/commit.h"

extern uint64_t commit_cache_bytes;

/* Makes the cache prefer the accounts for which `has_sessions` returns true. It is called under a
 * lock of the cache, so it must not use the commit point. Set it before the first read. */
void commit_prefer_accounts(struct commit *commit, bool (*has_sessions)(struct uuid account));
