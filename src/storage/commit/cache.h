#pragma once

/* The size limit of the cache of account heads. commit_settings.cached_accounts also limits the
 * number of heads in it. */

#include "storage/commit/commit.h"

extern uint64_t commit_cache_bytes;

/* Makes the cache prefer the accounts for which `has_sessions` returns true. It is called under a
 * lock of the cache, so it must not use the commit point. Set it before the first read. */
void commit_prefer_accounts(struct commit *commit, bool (*has_sessions)(struct uuid account));
