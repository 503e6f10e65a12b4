#pragma once

/* Limits the memory, threads and time of early requests, such as reading content ahead. A holder is
 * one user of that memory, such as a read-ahead or a batch. All holders share the node's limits,
 * and content that does not fit is requested later, when it is needed. Any thread. */

#include "base/parallel.h"

/* A larger message is not requested early, because its transfer takes longer than the round trip
 * that would be saved. */
#define AHEAD_MESSAGE_MAX MIB(1)
/* Messages that an import or a restore prepares at once. */
#define AHEAD_BATCH ((size_t)50)
/* A task with a low rate stops gathering a batch after this time, so that its progress shows. */
#define AHEAD_GATHER_NS (100 * NS_PER_MS)
/* The memory to reserve for a message. Its content is in memory three times: as stored, as decoded,
 * and as the copy that is kept. */
#define AHEAD_COST(size) (3 * (size))

/* Derives the limits from the node's memory limit, which is 0 if there is none. Call it before
 * threads start. */
void ahead_plan(uint64_t memory_limit);

/* Returns how many holders can reserve their maximum at the same time, and at least 1. */
size_t ahead_holders_max(void);

/* Returns how many bytes of mail an importing client should send in one request. The request is
 * parsed before any memory is reserved for it. */
uint64_t ahead_request_bytes(void);

/* Adds to what a holder has reserved. False: the holder or the node has reached its limit. */
MUST_CHECK bool ahead_reserve(uint64_t *inout_held, uint64_t bytes);
void ahead_release(uint64_t held);

/* Returns how many of the wanted requests may run at once, which may be none. It never waits. */
size_t ahead_take_requests(size_t wanted);
void ahead_end_requests(size_t taken);

/* Like parallel_each(), on up to `width` threads. If the node's limit on requests allows fewer
 * threads, `work` is not called for the last indexes, or for any. */
MUST_CHECK struct error *ahead_each(
	struct op *op, size_t width, size_t count, parallel_work work, void *context);

/* Shortens the operation's deadline for an early request, so that there is time to repeat the
 * request if it fails. Returns the former deadline, which the caller must restore. */
uint64_t ahead_shorten_deadline(struct op *op);

void ahead_report_failure(struct op *op, const struct error *err);
