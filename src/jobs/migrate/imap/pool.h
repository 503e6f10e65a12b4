#pragma once

/* Shares a node's memory among its imports. It limits the bytes of large messages in memory, and
 * the number of turns, which are the threads that each import one user of a domain. Thread-safe. */

#include "base/op.h"

/* Sizes the pool from the memory limit, where 0 means no limit. Call it before threads start. */
void import_pool_plan(uint64_t memory_limit);

/* One domain's import. Its fields belong to the pool. */
struct pool_member {
	size_t turns;
	uint64_t refused_ns; /* when a turn was last refused; 0 after a turn is granted */
	uint64_t served_ns;
	struct pool_member *next;
};

void import_pool_join(struct pool_member *member);
void import_pool_leave(struct pool_member *member);

/* Returns true if the member may start another turn. A member that is refused counts as waiting for
 * as long as it asks again within two seconds. */
bool import_pool_take_turn(struct pool_member *member);
void import_pool_end_turn(struct pool_member *member);

/* Ends the turn and returns true if a waiting member has at least two turns fewer than this member.
 * If `has_lasted`, it also yields to a waiting member that has no turn. */
bool import_pool_yield_turn(struct pool_member *member, bool has_lasted);

/* Waits for room for a message. Returns false as soon as `goes_on` does. */
MUST_CHECK bool import_pool_reserve(uint64_t bytes, bool (*goes_on)(void *context), void *context);
void import_pool_release(uint64_t bytes);
