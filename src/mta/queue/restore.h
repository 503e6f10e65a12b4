#pragma once

/* Makes a queue of the `queue_mail` rows that a restore has written, before any node runs. Every
 * mail goes into shard 0 of this data centre, on hold and marked as possibly sent. The rebuild can
 * be repeated. */

#include "storage/engine/engine.h"

MUST_CHECK struct error *queue_adopt_restored(
	struct op *op, struct engine *engine, uint64_t *ret_mails);

struct queue_item;

/* Returns the enum queue_restored that a restore gives the group. */
uint8_t queue_restored_mark(const struct queue_item *item);

/* If the store is a known copy that has taken over from its original, this releases the queued mail
 * that came with the copy. Otherwise it does nothing. */
struct queue;
MUST_CHECK struct error *queue_release_inherited(struct op *op, struct queue *queue);
