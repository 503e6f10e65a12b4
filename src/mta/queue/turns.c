/* Implements mta/queue/turns.h. */

#include "mta/queue/turns.h"

#include <stdlib.h>

/* Part of a turn. A party that arrives with fresh mail goes before those that have had a turn or
 * only retry, so a single mail does not wait for a whole round. */
#define TURN_LATER (UINT64_C(1) << (RANK_PRIORITY_SHIFT - 1))

struct party {
	struct due_entry rank; /* first, for casts */
	struct due_queue tickets;
	uint64_t id, turn;
	size_t running;
};

static struct party *find(const struct turns *turns, uint64_t id)
{
	return hash_map_find(&turns->parties, slice_of(&id, sizeof(id)));
}

static struct ticket *first_ticket(const struct party *party)
{
	return (struct ticket *)party->tickets.heap[1];
}

static void party_free(struct party *party)
{
	due_queue_done(&party->tickets);
	free(party);
}

/* Puts the party where its state says, or frees it. */
static void place(struct turns *turns, struct party *party)
{
	if (party->tickets.count && (!turns->running_max || party->running < turns->running_max))
		due_queue_set(&turns->order, &party->rank,
			(uint64_t)first_ticket(party)->urgency << RANK_PRIORITY_SHIFT |
				party->turn);
	else if (party->rank.place)
		due_queue_remove(&turns->order, &party->rank);
	if (!party->tickets.count && !party->running)
		party_free(
			hash_map_remove(&turns->parties, slice_of(&party->id, sizeof(party->id))));
}

void turns_done(struct turns *turns)
{
	struct hash_cursor cursor = {0};
	for (void *party; hash_map_next(&turns->parties, &cursor, NULL, &party);)
		party_free(party);
	hash_map_done(&turns->parties);
	due_queue_done(&turns->order);
}

void turns_add(struct turns *turns, struct ticket *ticket, bool is_fresh)
{
	struct party *party = find(turns, ticket->party);
	if (!party) {
		party = HEAP_NEW(struct party);
		*party = (struct party){
			.id = ticket->party, .turn = (is_fresh ? 0 : TURN_LATER) | ++turns->clock};
		hash_map_put(&turns->parties, slice_of(&party->id, sizeof(party->id)), party);
	}

	due_queue_set(&party->tickets, &ticket->rank,
		(is_fresh ? 0 : RANK_RETRY) | (uint64_t)ticket->own_urgency << RANK_PRIORITY_SHIFT |
			++turns->clock);
	turns->count++;
	turns->fresh_count += is_fresh;
	place(turns, party);
}

void turns_remove(struct turns *turns, struct ticket *ticket, bool runs)
{
	struct party *party = find(turns, ticket->party);
	turns->count--;
	turns->fresh_count -= !(ticket->rank.at & RANK_RETRY);
	due_queue_remove(&party->tickets, &ticket->rank);
	if (runs) {
		party->turn = TURN_LATER | ++turns->clock;
		party->running += turns->running_max > 0;
	}
	place(turns, party);
}

void turns_finish(struct turns *turns, const struct ticket *ticket)
{
	if (!turns->running_max)
		return;
	struct party *party = find(turns, ticket->party);
	party->running--;
	place(turns, party);
}

struct ticket *turns_next(const struct turns *turns, uint64_t except)
{
	const struct party *best = NULL;
	/* The second of a heap is a child of the first. */
	for (size_t i = 1; i <= 3 && i <= turns->order.count; i++) {
		const struct party *party = (const struct party *)turns->order.heap[i];
		if (party->id != except && (!best || party->rank.at < best->rank.at))
			best = party;
	}
	return best ? first_ticket(best) : NULL;
}

bool turns_are_full_for(const struct turns *turns, uint64_t party, size_t room)
{
	const struct party *own = find(turns, party);
	return turns->count && turns->count >= room &&
	       (own ? own->tickets.count : 0) >= room / turns->parties.count;
}
