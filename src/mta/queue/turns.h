#pragma once

/* Orders the jobs that wait for one destination. A flow is the mail of one tenant, or else of one
 * sender. Flows are served round-robin. Within a flow, fresh mail goes first, then priority
 * decides, then arrival. Not thread-safe. */

#include "base/due_queue.h"
#include "base/hash_map.h"
#include "base/fair_share.h"

/* A rank sorts fresh mail first, then by priority, then by turn. */
#define RANK_RETRY (UINT64_C(1) << 63)
#define RANK_PRIORITY_SHIFT 56
#define RANK_TURN_MASK ((UINT64_C(1) << RANK_PRIORITY_SHIFT) - 1)

/* A job's entry in a wait queue. The job embeds it. */
struct waiter {
	struct due_entry rank; /* must be first, for casts */
	uint64_t flow;         /* a hash; never 0 */
	uint64_t tenant;       /* the flow's tenant, as in base/fair_share.h */
	/* A lower value goes first. `own_urgency` orders the jobs of a flow, and `urgency` the
	 * flows. */
	uint8_t own_urgency, urgency;
};

/* A zeroed struct is empty. */
struct turns {
	struct hash_map flows;
	struct due_queue order; /* the flows that wait and may run */
	size_t count, fresh_count;
	size_t running_max; /* for one flow; 0: no limit, and turns_finish does nothing */
	uint64_t clock;
};

void turns_done(struct turns *turns);
void turns_add(struct turns *turns, struct waiter *waiter, bool is_fresh);
/* `runs` means that the waiter's flow has had its turn. turns_finish() must then follow. */
void turns_remove(struct turns *turns, struct waiter *waiter, bool runs);
void turns_finish(struct turns *turns, const struct waiter *waiter);

/* The next waiter that is not of the flow `except`, and whose tenant may take another of the
 * `capacity` places that `active` counts. NULL if there is none. */
struct waiter *turns_next(const struct turns *turns, uint64_t except,
	const struct fair_share *active, uint64_t capacity);

/* Is the wait queue full for this flow? It is if it has at least `room` jobs, and the flow has at
 * least its equal share of `room`. */
bool turns_are_full_for(const struct turns *turns, uint64_t flow, size_t room);
