#pragma once

/* Shares a bounded pool of threads, connections, slots or bytes among tenants. Running work cannot
 * be preempted, so a tenant that already uses the pool gets more only if it then holds no more than
 * remains free. One tenant thus gets at most half of a pool, a second one half of the rest, and
 * none takes the last free slot unless it has no other. This is the dynamic threshold algorithm of
 * shared packet buffers.
 *
 * The pool enforces its own capacity, and decides whether refused work waits or fails. It also
 * provides the lock. */

#include "base/hash_map.h"

/* Identifies a tenant in every pool. An empty name gives 0, which is the operator: that work is
 * counted but never refused, so a server without tenants can use all of a pool. */
uint64_t fair_share_key(struct slice tenant);

/* May a tenant take `amount` more? This is for a pool that keeps its own counts. `own` is the
 * tenant's part of `used`. */
bool fair_share_rule(uint64_t capacity, uint64_t used, uint64_t own, uint64_t amount);

/* The usage of one pool. A zeroed struct is empty. */
struct fair_share {
	uint64_t used;
	struct hash_map own; /* key -> amount, as a pointer */
};

void fair_share_done(struct fair_share *share);
bool fair_share_allows(
	const struct fair_share *share, uint64_t capacity, uint64_t key, uint64_t amount);
void fair_share_take(struct fair_share *share, uint64_t key, uint64_t amount);
void fair_share_release(struct fair_share *share, uint64_t key, uint64_t amount);
