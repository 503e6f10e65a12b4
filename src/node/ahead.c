#include "node/ahead.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/sync.h"

/* The limit on a node's early requests. Each needs a connection to the bucket, and most need a
 * thread. */
#define REQUESTS_MAX ((size_t)100)
#define BYTES_MAX MIB(128)
#define HOLDER_BYTES_MAX MIB(16)
/* For this long after an early request has failed, a holder may reserve only an eighth of
 * HOLDER_BYTES_MAX, in case the link is too slow for more. */
#define CAUTION_NS (300 * NS_PER_S)
#define TIMEOUT_NS (10 * NS_PER_S)

static struct mutex lock = MUTEX_INIT;
static uint64_t bytes_max = BYTES_MAX, bytes_held;
static size_t requests_held;
static uint64_t cautious_until_ns;

void ahead_plan(uint64_t memory_limit)
{
	bytes_max = memory_limit ? MIN_OF(memory_limit / 32, BYTES_MAX) : BYTES_MAX;
}

size_t ahead_holders_max(void)
{
	return MAX_OF(bytes_max / HOLDER_BYTES_MAX, 1);
}

uint64_t ahead_request_bytes(void)
{
	return MIN_OF(bytes_max / 16, MIB(4));
}

bool ahead_reserve(uint64_t *inout_held, uint64_t bytes)
{
	AUTO_LOCK(&lock);
	const uint64_t share =
		HOLDER_BYTES_MAX / (clock_monotonic_ns() < cautious_until_ns ? 8 : 1);
	if (*inout_held + bytes > share || bytes_held + bytes > bytes_max)
		return false;
	bytes_held += bytes;
	*inout_held += bytes;
	return true;
}

void ahead_release(uint64_t held)
{
	if (!held)
		return;
	AUTO_LOCK(&lock);
	bytes_held -= held;
}

size_t ahead_take_requests(size_t wanted)
{
	AUTO_LOCK(&lock);
	const size_t taken = MIN_OF(wanted, REQUESTS_MAX - requests_held);
	requests_held += taken;
	return taken;
}

void ahead_end_requests(size_t taken)
{
	AUTO_LOCK(&lock);
	requests_held -= taken;
}

struct error *ahead_each(
	struct op *op, size_t width, size_t count, parallel_work work, void *context)
{
	const size_t wanted = MIN_OF(MIN_OF(width, count), PARALLEL_THREADS_MAX);
	const size_t taken = ahead_take_requests(wanted);
	struct error *err = parallel_each_on(
		op, taken, taken < wanted ? MIN_OF(count, 2 * taken) : count, work, context);
	ahead_end_requests(taken);
	return err;
}

uint64_t ahead_shorten_deadline(struct op *op)
{
	const uint64_t deadline_ns = op->deadline_ns;
	op->deadline_ns = clock_monotonic_ns() + MIN_OF(TIMEOUT_NS, op_time_left_ns(op) / 3);
	return deadline_ns;
}

void ahead_report_failure(struct op *op, const struct error *err)
{
	log_info(op, "early-request-failed", FIELD_ERROR(op, err));
	AUTO_LOCK(&lock);
	cautious_until_ns = clock_monotonic_ns() + CAUTION_NS;
}
