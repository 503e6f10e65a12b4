#pragma once

/* Private to mta/queue: decides whose fault a failed attempt is, and reports this server's faults
 * to health. */

#include "mta/queue/queue.h"

/* Counts the results of one attempt. `is_down`: no server of the destination has greeted. */
void blame_count(struct op *op, struct queue *queue, const struct queue_item *item,
	const struct queue_recipient *changed, size_t count, bool is_down);

/* Does the group wait only because its recipients' own servers do not take it? */
bool blame_is_remote(struct queue *queue, const struct queue_item *item);

/* Has the other server refused our source address, rather than this mail? */
bool blame_is_block(struct op *op, const struct queue_recipient *one, bool is_down);
