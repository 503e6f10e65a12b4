/* Mail during a cut between data centres: counts it, and flushes it when the cut ends. */

#include <stdlib.h>

#include "base/metric.h"
#include "storage/engine/sites.h"
#include "mta/queue/internal.h"

METRIC_GAUGE(waiting_recipients, "queue_waiting_for_home",
	"Queued recipients of this node whose account's home data centre is unreachable");
METRIC_GAUGE(unreplicated_recipients, "queue_unreplicated",
	"Queued recipients of this node that wait for their home or were accepted during a cut");

struct exposure {
	uint32_t waiting, exposed;
	bool is_unreplicated;
};

bool recipient_waits_for_home(const struct queue_recipient *recipient)
{
	return recipient->state == QUEUE_PENDING && !uuid_is_nil(recipient->account) &&
	       slice_equal(recipient->status, SLICE(QUEUE_STATUS_HOME_AWAY));
}

bool item_waits_for_home(const struct queue_item *item)
{
	for (size_t i = 0; i < item->recipient_count; i++)
		if (recipient_waits_for_home(&item->recipients[i]))
			return true;
	return false;
}

void cut_track(struct lease *lease, const struct queue_item *item, bool is_unreplicated)
{
	struct group_key key;
	struct slice name = group_key(&key, item->id, item->number);
	struct exposure *old = hash_map_remove(&lease->exposed, name);
	struct exposure now = {.is_unreplicated = is_unreplicated || (old && old->is_unreplicated)};
	if (old) {
		lease->waiting_count -= old->waiting;
		lease->exposed_count -= old->exposed;
		free(old);
	}
	for (size_t i = 0; i < item->recipient_count; i++) {
		bool waits = recipient_waits_for_home(&item->recipients[i]);
		now.waiting += waits;
		now.exposed += waits ||
			       (now.is_unreplicated && item->recipients[i].state == QUEUE_PENDING);
	}
	if (!now.exposed)
		return;
	struct exposure *kept = HEAP_NEW(struct exposure);
	*kept = now;
	hash_map_put(&lease->exposed, name, kept);
	lease->waiting_count += now.waiting;
	lease->exposed_count += now.exposed;
}

uint64_t queue_count_unreplicated(struct queue *queue)
{
	uint64_t count = 0;
	AUTO_LOCK(&queue->lock);
	for (const struct lease *lease = queue->leases; lease; lease = lease->next)
		count += lease->is_lost ? 0 : lease->exposed_count;
	return count;
}

static uint64_t state_of(struct sites *sites)
{
	uint64_t state = sites_are_cut(sites);
	for (unsigned i = 0; i < sites_count(sites); i++)
		state = state << 1 | sites_get(sites, i).answers;
	return state ^ sites_digest(sites);
}

/* Requests a flush of the local groups. A flush that has not begun yet covers all earlier changes,
 * so no second one is added. */
static void flush_local(struct op *op, struct lease *lease)
{
	for (struct wake *wake = lease->wakes; wake; wake = wake->next)
		if (wake->is_for_local && !wake->has_begun) {
			wake->begun_us = lease_now_us(lease);
			return;
		}
	const struct command_request command = {.is_flush = true};
	lease_add_wake(lease, command_encode(&op->arena, &command))->is_for_local = true;
}

void cut_watch(struct op *op, struct queue *queue)
{
	if (!sites_are_several(queue->engine->sites))
		return;
	uint64_t state = state_of(queue->engine->sites), waiting = 0, exposed = 0;
	AUTO_LOCK(&queue->lock);
	queue->view += !queue->view || state != queue->sites_state;
	queue->sites_state = state;
	for (struct lease *lease = queue->leases; lease; lease = lease->next) {
		if (lease->is_lost)
			continue;
		waiting += lease->waiting_count;
		exposed += lease->exposed_count;
		/* A shard that was just acquired is flushed too: its last owner may have missed a
		 * change. */
		if (lease->flushed_view != queue->view)
			flush_local(op, lease);
		lease->flushed_view = queue->view;
	}
	metric_set(&waiting_recipients, (int64_t)waiting);
	metric_set(&unreplicated_recipients, (int64_t)exposed);
}
