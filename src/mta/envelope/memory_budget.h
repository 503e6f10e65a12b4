#pragma once

/* Limits the memory that large messages take on this node while they are processed
 * (smtp.memory_budget). Any thread. A thread must hold one reservation at most. */

#include "base/slice.h"

/* Each pool has half of the budget, so mail that hangs at other servers cannot stop incoming
 * mail. */
enum memory_pool { MEMORY_INCOMING, MEMORY_OUTGOING, MEMORY_POOL_COUNT };

struct memory_reservation {
	enum memory_pool pool;
	uint64_t bytes, tenant;
};

/* How long a client may wait for room before it gets a temporary failure. */
#define MEMORY_CLIENT_WAIT_NS (60 * UINT64_C(1000000000))

/* The size to reserve for: a message of many parts, fields, parameters or addresses counts as
 * larger than it is, because each becomes a structure when it is parsed. */
uint64_t memory_weight(struct slice message);

/* Reserves room for the working copies of a message of this size. Returns false if there was no
 * room within `wait_ns`, or if too many threads are waiting. Messages that exceed the pool run one
 * at a time. `tenant` is a key of base/fair_share.h. */
MUST_CHECK bool memory_reserve(struct memory_reservation *ret_reservation, enum memory_pool pool,
	uint64_t tenant, uint64_t message_size, uint64_t wait_ns);

/* `reservation` may be zeroed, or the result of a failed memory_reserve(). */
void memory_release(struct memory_reservation *reservation);
