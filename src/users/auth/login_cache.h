#pragma once

/* Remembers verified passwords, so that a client that logs in often does not cost a
 * password hash each time. It holds keyed hashes, in memory only. A lookup reads the user's record,
 * so a new password or a disabled user takes effect at once on every node. Any thread. */

#include "users/auth/backend.h"

struct login_cache;

/* Borrows the backend. `longest_ms` limits every lifetime. */
struct login_cache *login_cache_new(const struct auth_backend *backend, uint64_t longest_ms);
void login_cache_free(struct login_cache *cache);

/* Computes no password hash. A hit was verified less than `lifetime_ms` ago. After a miss the
 * caller must call login_cache_verify. */
MUST_CHECK struct error *login_cache_find(struct op *op, struct login_cache *cache,
	struct slice name, struct slice password, uint64_t lifetime_ms,
	struct auth_identity *ret_identity, bool *ret_is_hit);

/* Asks the backend, and remembers a valid password. Runs in LANE_AUTH. */
MUST_CHECK struct error *login_cache_verify(struct op *op, struct login_cache *cache,
	struct slice name, struct slice password, struct auth_identity *ret_identity,
	bool *ret_is_valid);
