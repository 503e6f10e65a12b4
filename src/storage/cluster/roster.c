/* Derives the live nodes from successive readings of the node list. */

#include "storage/cluster/roster.h"

#include <stdlib.h>
#include <xxhash.h>

#include "base/clock.h"

/* A node counts as dead after three missed heartbeats. */
#define SILENT_NS (15 * NS_PER_S)

struct roster_entry {
	struct uuid id;
	uint64_t seen_us;
	uint64_t live_until_ns;
	uint64_t new_until_ns; /* until this time, a node without a heartbeat may still be alive */
	uint64_t clock_lag_us;
	bool has_missed; /* the last update found no new heartbeat */
};

static struct roster_entry observe(
	const struct roster *roster, const struct node_info *node, uint64_t now_ns)
{
	struct roster_entry entry = {
		.id = node->id, .seen_us = node->seen_us, .new_until_ns = now_ns + SILENT_NS};
	for (size_t i = 0; i < roster->count; i++) {
		const struct roster_entry *before = &roster->entries[i];
		if (!uuid_equal(before->id, node->id))
			continue;
		if (before->seen_us == node->seen_us) {
			entry = *before;
			/* After an outage of the store, the other nodes get one more round to write
			 * their heartbeats. */
			if (!before->has_missed && before->live_until_ns &&
				now_ns - roster->read_ns > 2 * SILENT_NS)
				entry.live_until_ns = now_ns + 1;
			entry.has_missed = true;
			return entry;
		}
		/* The heartbeat was written after the last update, so an earlier timestamp shows
		 * how far the node's clock lags. */
		const uint64_t earliest_us =
			clock_realtime_us() - (now_ns - roster->read_ns) / 1000;
		entry.clock_lag_us = earliest_us - MIN_OF(earliest_us, node->seen_us);
		entry.live_until_ns = now_ns + SILENT_NS;
		entry.new_until_ns = 0;
	}
	return entry;
}

void roster_update(struct roster *roster, const struct node_info *self,
	const struct node_info *nodes, size_t count, uint64_t now_ns)
{
	struct roster next = {.live = 1,
		.read_ns = now_ns,
		.entries = heap_alloc((count + 1) * sizeof(struct roster_entry))};
	for (size_t i = 0; i < count; i++) {
		const struct node_info *node = &nodes[i];
		if (uuid_equal(node->id, self->id) ||
			!slice_equal(node->datacenter, self->datacenter))
			continue;
		struct roster_entry entry = observe(roster, node, now_ns);
		bool is_live = now_ns < entry.live_until_ns;
		/* A node that dies before its second heartbeat is never live. The fingerprint must
		 * change all the same, so that the sweep finds what that node has left undone. */
		const uint64_t state[] = {node->started_us, is_live, now_ns < entry.new_until_ns};
		next.entries[next.count++] = entry;
		next.live += is_live;
		next.index += is_live && uuid_compare(node->id, self->id) < 0;
		next.fingerprint = XXH3_64bits_withSeed(state, sizeof(state), next.fingerprint);
	}
	free(roster->entries);
	*roster = next;
}

bool roster_is_live(const struct roster *roster, struct uuid node, uint64_t *ret_clock_lag_us)
{
	for (size_t i = 0; i < roster->count; i++)
		if (uuid_equal(roster->entries[i].id, node)) {
			*ret_clock_lag_us = roster->entries[i].clock_lag_us;
			return roster->read_ns < roster->entries[i].live_until_ns;
		}
	return false;
}

void roster_done(struct roster *roster)
{
	free(roster->entries);
	*roster = (struct roster){0};
}
