#pragma once

/* Shares a node's memory among its imports: the turns of the domains' users, and room for large
 * messages. Any thread. */

#include "base/op.h"

/* Call it before threads start. 0: there is no limit. */
void import_pool_plan(uint64_t memory_limit);

/* One domain's import. Its fields belong to the pool. */
struct pool_member {
	size_t turns;
	uint64_t refused_ns; /* when it last asked for a turn in vain; 0: it has had one since */
	uint64_t served_ns;
	struct pool_member *next;
};

void import_pool_join(struct pool_member *member);
void import_pool_leave(struct pool_member *member);

/* A member that is refused keeps its claim by asking again within two seconds. */
bool import_pool_take_turn(struct pool_member *member);
void import_pool_end_turn(struct pool_member *member);

/* Ends the turn and returns true if a member waits that has at least two turns fewer or, once the
 * turn `has_lasted`, none at all. */
bool import_pool_yield_turn(struct pool_member *member, bool has_lasted);

/* Waits for room for a message. Returns false as soon as `goes_on` does. */
MUST_CHECK bool import_pool_reserve(uint64_t bytes, bool (*goes_on)(void *context), void *context);
void import_pool_release(uint64_t bytes);
