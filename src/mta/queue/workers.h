#pragma once

/* The threads that run a queue in a server. */

#include "mta/queue/queue.h"

struct queue_workers;

/* `tick` is called about once a second, on one of the threads. */
struct queue_workers *queue_workers_start(
	struct queue *queue, void (*tick)(void *context), void *context);

/* Call queue_begin_stop and cancel the carrier's attempts first. This waits for the threads, and
 * releases the shards. `workers` may be NULL. */
void queue_workers_stop(struct queue_workers *workers);
