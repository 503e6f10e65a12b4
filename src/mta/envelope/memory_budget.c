/* Counts the bytes that each pool has handed out. */

#include "mta/envelope/memory_budget.h"

#include "base/clock.h"
#include "base/metric.h"
#include "base/sync.h"
#include "mta/envelope/smtp_config.h"
#include "base/fair_share.h"

METRIC_GAUGE(
	reserved, "mail_memory_reserved_bytes", "The part of smtp.memory_budget that is in use");

/* Messages below this size never wait for memory. Only the number of threads limits them. */
#define SMALL_MESSAGE KIB(256)
/* At most this many threads wait for memory: half of the default number for incoming mail. The
 * other threads stay free for small messages. */
#define WAITERS_MAX 32

/* How many copies of a message exist at once: as received, with trace fields, edited or
 * redirected, compressed, and in the store's write. */
static const uint64_t copies[MEMORY_POOL_COUNT] = {[MEMORY_INCOMING] = 5, [MEMORY_OUTGOING] = 3};

static struct mutex lock = MUTEX_INIT;
static struct condition has_room;
static bool is_ready;
static struct fair_share reserved_bytes[MEMORY_POOL_COUNT], waiters[MEMORY_POOL_COUNT];

/* The weights of a MIME part and of a field, parameter or address. These are counted without
 * parsing, so text that only resembles them counts too. The parsers' limits bound the total. */
#define WEIGHT_OF_PART 256
#define WEIGHT_OF_ITEM 32
#define ADDED_WEIGHT_MAX MIB(16)

uint64_t memory_weight(struct slice message)
{
	static const struct {
		struct slice sign;
		uint64_t weight;
	} kinds[] = {{SLICE_INIT("\n--"), WEIGHT_OF_PART}, {SLICE_INIT(","), WEIGHT_OF_ITEM},
		{SLICE_INIT(";"), WEIGHT_OF_ITEM}, {SLICE_INIT(":"), WEIGHT_OF_ITEM},
		{SLICE_INIT("@"), WEIGHT_OF_ITEM}};
	uint64_t added = 0;
	for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
		struct slice rest = message;
		for (size_t at; added < ADDED_WEIGHT_MAX &&
				(at = slice_find(rest, kinds[i].sign)) < rest.len;
			rest = slice_from(rest, at + 1))
			added += kinds[i].weight;
	}
	return message.len + added;
}

static bool fits(enum memory_pool pool, uint64_t tenant, uint64_t bytes)
{
	const struct fair_share *share = &reserved_bytes[pool];
	const uint64_t capacity = smtp_config.memory_budget / MEMORY_POOL_COUNT;
	return !share->used || (share->used + bytes <= capacity &&
				       fair_share_allows(share, capacity, tenant, bytes));
}

bool memory_reserve(struct memory_reservation *ret_reservation, enum memory_pool pool,
	uint64_t tenant, uint64_t message_size, uint64_t wait_ns)
{
	*ret_reservation = (struct memory_reservation){.pool = pool, .tenant = tenant};
	if (message_size <= SMALL_MESSAGE || !smtp_config.memory_budget)
		return true;
	uint64_t bytes = message_size * copies[pool], until_ns = clock_monotonic_ns() + wait_ns;
	/* One slow transfer of the largest size must leave room for ordinary attachments. */
	if (pool == MEMORY_OUTGOING)
		bytes = MIN_OF(bytes, smtp_config.memory_budget / MEMORY_POOL_COUNT * 3 / 4);
	AUTO_LOCK(&lock);
	if (!is_ready)
		condition_init(&has_room);
	is_ready = true;
	bool may_wait = waiters[pool].used < WAITERS_MAX &&
			fair_share_allows(&waiters[pool], WAITERS_MAX, tenant, 1);
	fair_share_take(&waiters[pool], tenant, 1);
	while (may_wait && !fits(pool, tenant, bytes))
		may_wait = condition_wait_until(&has_room, &lock, until_ns);
	fair_share_release(&waiters[pool], tenant, 1);
	if (!fits(pool, tenant, bytes))
		return false;
	fair_share_take(&reserved_bytes[pool], tenant, bytes);
	ret_reservation->bytes = bytes;
	metric_add(&reserved, (int64_t)bytes);
	return true;
}

void memory_release(struct memory_reservation *reservation)
{
	if (!reservation->bytes)
		return;
	AUTO_LOCK(&lock);
	fair_share_release(
		&reserved_bytes[reservation->pool], reservation->tenant, reservation->bytes);
	metric_add(&reserved, -(int64_t)reservation->bytes);
	reservation->bytes = 0;
	condition_broadcast(&has_room);
}
