#pragma once

/* The queue's background work as single steps, which threads or a simulation call repeatedly. */

#include "mta/queue/queue.h"

struct queue_job;

/* Acquires and renews shards, and takes in commands. One thread must call this, at least once a
 * second. */
MUST_CHECK struct error *queue_keep_leases(struct op *op, struct queue *queue);

/* Loads the entries that are due, and drops finished slots. Only one thread may call this. If
 * *ret_has_more is set, call it again at once. */
MUST_CHECK struct error *queue_scan(struct op *op, struct queue *queue, bool *ret_has_more);

/* Moves the mail of lost data centres into this node's shard, if that is this node's task. Only one
 * thread may call this. If *ret_has_more is set, call it again at once. */
MUST_CHECK struct error *queue_inherit(struct op *op, struct queue *queue, bool *ret_has_more);

/* The next job that may run; NULL if there is none by `until_ns`, or the queue is stopping. */
struct queue_job *queue_take(struct queue *queue, uint64_t until_ns);

/* Runs a job from queue_take(). After an error the job stays scheduled. */
MUST_CHECK struct error *queue_work(struct op *op, struct queue *queue, struct queue_job *job);

/* From now on no job is handed out, and failed writes are not retried. */
void queue_begin_stop(struct queue *queue);

/* Lets other nodes take the shards at once. No other call may be in progress or follow. */
MUST_CHECK struct error *queue_release(struct op *op, struct queue *queue);
