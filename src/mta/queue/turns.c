#include "mta/queue/turns.h"

#include <stdlib.h>

/* This bit of a turn sorts a flow later. A flow that arrives with fresh mail goes before flows that
 * have had a turn or only retry, so a single mail does not wait for a whole round. */
#define TURN_LATER (UINT64_C(1) << (RANK_PRIORITY_SHIFT - 1))

struct flow {
	struct due_entry rank; /* must be first, for casts */
	struct due_queue waiters;
	uint64_t id, turn;
	size_t running;
};

static struct flow *find(const struct turns *turns, uint64_t id)
{
	return hash_map_find(&turns->flows, slice_of(&id, sizeof(id)));
}

static struct waiter *first_waiter(const struct flow *flow)
{
	return (struct waiter *)flow->waiters.heap[1];
}

static void flow_free(void *value)
{
	struct flow *flow = value;
	due_queue_done(&flow->waiters);
	free(flow);
}

/* Keeps a flow in the round-robin while it has waiting jobs and may run another. Frees it once it
 * has no jobs at all. */
static void place(struct turns *turns, struct flow *flow)
{
	if (flow->waiters.count && (!turns->running_max || flow->running < turns->running_max))
		due_queue_set(&turns->order, &flow->rank,
			(uint64_t)first_waiter(flow)->urgency << RANK_PRIORITY_SHIFT | flow->turn);
	else if (flow->rank.place)
		due_queue_remove(&turns->order, &flow->rank);
	if (!flow->waiters.count && !flow->running)
		flow_free(hash_map_remove(&turns->flows, slice_of(&flow->id, sizeof(flow->id))));
}

void turns_done(struct turns *turns)
{
	hash_map_free_values(&turns->flows, flow_free);
	due_queue_done(&turns->order);
}

void turns_add(struct turns *turns, struct waiter *waiter, bool is_fresh)
{
	struct flow *flow = find(turns, waiter->flow);
	if (!flow) {
		flow = HEAP_NEW(struct flow);
		*flow = (struct flow){
			.id = waiter->flow, .turn = (is_fresh ? 0 : TURN_LATER) | ++turns->clock};
		hash_map_put(&turns->flows, slice_of(&flow->id, sizeof(flow->id)), flow);
	}

	due_queue_set(&flow->waiters, &waiter->rank,
		(is_fresh ? 0 : RANK_RETRY) | (uint64_t)waiter->own_urgency << RANK_PRIORITY_SHIFT |
			++turns->clock);
	turns->count++;
	turns->fresh_count += is_fresh;
	place(turns, flow);
}

void turns_remove(struct turns *turns, struct waiter *waiter, bool runs)
{
	struct flow *flow = find(turns, waiter->flow);
	turns->count--;
	turns->fresh_count -= !(waiter->rank.at & RANK_RETRY);
	due_queue_remove(&flow->waiters, &waiter->rank);
	if (runs) {
		flow->turn = TURN_LATER | ++turns->clock;
		flow->running += turns->running_max > 0;
	}
	place(turns, flow);
}

void turns_finish(struct turns *turns, const struct waiter *waiter)
{
	if (!turns->running_max)
		return;
	struct flow *flow = find(turns, waiter->flow);
	flow->running--;
	place(turns, flow);
}

struct search {
	const struct due_queue *order;
	uint64_t except;
	const struct fair_share *active;
	uint64_t capacity;
};

/* Returns the best flow at or below this node of the heap. The search descends only past flows that
 * are refused, and those are few, because their tenants have running jobs. */
static const struct flow *best_from(const struct search *search, size_t node)
{
	if (node > search->order->count)
		return NULL;
	const struct flow *flow = (const struct flow *)search->order->heap[node];
	if (flow->id != search->except &&
		fair_share_allows(search->active, search->capacity, first_waiter(flow)->tenant, 1))
		return flow;

	const struct flow *left = best_from(search, 2 * node),
			  *right = best_from(search, 2 * node + 1);
	return !left || (right && right->rank.at < left->rank.at) ? right : left;
}

struct waiter *turns_next(const struct turns *turns, uint64_t except,
	const struct fair_share *active, uint64_t capacity)
{
	const struct flow *best =
		best_from(&(struct search){&turns->order, except, active, capacity}, 1);
	return best ? first_waiter(best) : NULL;
}

bool turns_are_full_for(const struct turns *turns, uint64_t flow, size_t room)
{
	const struct flow *own = find(turns, flow);
	return turns->count && turns->count >= room &&
	       (own ? own->waiters.count : 0) >= room / turns->flows.count;
}
