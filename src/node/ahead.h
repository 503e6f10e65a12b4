#pragma once

/* The memory, threads and time for requests that are made before their turn. All such work shares
 * the limits, and what does not fit is left to the ordinary path. Any thread. */

#include "base/parallel.h"

/* The transfer of a larger message takes longer than its round trip. */
#define AHEAD_MESSAGE_MAX MIB(1)
/* Messages that an import or a restore prepares at once. */
#define AHEAD_BATCH ((size_t)50)
/* A task with a low rate stops gathering a batch after this time, so that its progress shows. */
#define AHEAD_GATHER_NS (100 * NS_PER_MS)
/* Content is held as it is stored, as it is opened, and as it is kept. */
#define AHEAD_COST(size) (3 * (size))

/* Call it before threads start. 0: there is no limit. */
void ahead_plan(uint64_t memory_limit);

/* How many holders can have all the memory that one may take; at least 1. */
size_t ahead_holders_max(void);

/* How much mail a client should send at once. Its request is parsed before anything is reserved. */
uint64_t ahead_request_bytes(void);

/* Adds to what a holder has reserved. False: the holder or the node has reached its limit. */
MUST_CHECK bool ahead_reserve(uint64_t *inout_held, uint64_t bytes);
void ahead_release(uint64_t held);

/* Returns how many of the wanted requests may run at once, which may be none. It never waits. */
size_t ahead_take_requests(size_t wanted);
void ahead_end_requests(size_t taken);

/* As parallel_each(), on up to `width` threads. If too few are free, it leaves out the last
 * indexes, or all. */
MUST_CHECK struct error *ahead_each(
	struct op *op, size_t width, size_t count, parallel_work work, void *context);

/* Leaves the ordinary path the time to repeat a request. Returns the deadline to put back. */
uint64_t ahead_shorten_deadline(struct op *op);

void ahead_report_failure(struct op *op, const struct error *err);
