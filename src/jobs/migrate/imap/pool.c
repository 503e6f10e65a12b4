#include "jobs/migrate/imap/pool.h"

#include "base/clock.h"
#include "base/sync.h"

/* The pool allows one turn for this much of the memory limit. A turn holds two copies of a 4 MiB
 * batch, so all turns together use an eighth of the limit. */
#define LIMIT_PER_TURN MIB(64)
#define TURNS_MAX 128
#define LARGE_MESSAGES_DIVISOR 32
#define CLAIM_LASTS_NS (2 * NS_PER_S)
#define POLL_NS (20 * NS_PER_MS)

static struct {
	struct mutex lock;
	uint64_t turns_max, bytes_max;
	uint64_t turns, bytes;
	/* A thread is waiting for memory. It goes first, so that smaller messages cannot starve
	 * it. */
	bool has_waiter;
	struct pool_member *members;
} pool = {MUTEX_INIT, TURNS_MAX, UINT64_MAX};

void import_pool_plan(uint64_t memory_limit)
{
	pool.turns_max = memory_limit ? MIN_OF(MAX_OF(memory_limit / LIMIT_PER_TURN, 1), TURNS_MAX)
				      : TURNS_MAX;
	pool.bytes_max = memory_limit ? memory_limit / LARGE_MESSAGES_DIVISOR : UINT64_MAX;
}

/* ---- Turns ---- */

void import_pool_join(struct pool_member *member)
{
	AUTO_LOCK(&pool.lock);
	*member = (struct pool_member){.next = pool.members};
	pool.members = member;
}

void import_pool_leave(struct pool_member *member)
{
	AUTO_LOCK(&pool.lock);
	struct pool_member **link = &pool.members;
	while (*link != member)
		link = &(*link)->next;
	*link = member->next;
}

static bool is_waiting(const struct pool_member *member)
{
	return member->refused_ns && clock_monotonic_ns() - member->refused_ns < CLAIM_LASTS_NS;
}

bool import_pool_take_turn(struct pool_member *member)
{
	AUTO_LOCK(&pool.lock);
	size_t ahead = 0;
	for (const struct pool_member *other = pool.members; other; other = other->next)
		ahead += is_waiting(other) &&
			 (other->turns != member->turns ? other->turns < member->turns
							: other->served_ns < member->served_ns);
	if (pool.turns + ahead >= pool.turns_max) {
		member->refused_ns = clock_monotonic_ns();
		return false;
	}

	member->refused_ns = 0;
	member->served_ns = clock_monotonic_ns();
	member->turns++;
	pool.turns++;
	return true;
}

void import_pool_end_turn(struct pool_member *member)
{
	AUTO_LOCK(&pool.lock);
	member->turns--;
	pool.turns--;
}

bool import_pool_yield_turn(struct pool_member *member, bool has_lasted)
{
	AUTO_LOCK(&pool.lock);
	for (const struct pool_member *other = pool.members; other && pool.turns >= pool.turns_max;
		other = other->next)
		if (is_waiting(other) &&
			(other->turns + 1 < member->turns || (has_lasted && !other->turns))) {
			member->served_ns = clock_monotonic_ns();
			member->turns--;
			pool.turns--;
			return true;
		}
	return false;
}

/* ---- Large messages ---- */

/* A message that exceeds the whole budget is read alone. */
bool import_pool_reserve(uint64_t bytes, bool (*goes_on)(void *context), void *context)
{
	for (bool is_first = false;; clock_sleep_ns(POLL_NS)) {
		const bool is_cancelled = !goes_on(context);
		AUTO_LOCK(&pool.lock);
		is_first |= !pool.has_waiter;
		const bool fits = is_first && (!pool.bytes || pool.bytes + bytes <= pool.bytes_max);
		if (is_first)
			pool.has_waiter = !fits && !is_cancelled;
		if (is_cancelled)
			return false;
		if (fits) {
			pool.bytes += bytes;
			return true;
		}
	}
}

void import_pool_release(uint64_t bytes)
{
	AUTO_LOCK(&pool.lock);
	pool.bytes -= bytes;
}
