/* Compares two snapshots of one mailbox. */

#include "mail/snapshot/internal.h"

#include <stdlib.h>

#include "mail/snapshot/chunk.h"

/* A cursor over a snapshot's blocks. */
struct place {
	const struct snapshot *snapshot;
	size_t block;
	uint32_t at;
};

static bool place_has(const struct place *place)
{
	return place->block < place->snapshot->block_count;
}

static struct snapshot_message place_message(const struct place *place)
{
	return message_in(place->snapshot->blocks[place->block], place->at);
}

static void place_next(struct place *place)
{
	if (++place->at == place->snapshot->blocks[place->block]->count) {
		place->block++;
		place->at = 0;
	}
}

static bool skip_shared_block(struct place *before, struct place *after)
{
	if (before->at || after->at || !place_has(before) || !place_has(after) ||
		before->snapshot->blocks[before->block] != after->snapshot->blocks[after->block])
		return false;
	before->block++;
	after->block++;
	return true;
}

void snapshot_diff(struct arena *arena, const struct snapshot *before, const struct snapshot *after,
	struct snapshot_difference *ret_difference)
{
	uid_set_init(&ret_difference->expunged, arena);
	uid_set_init(&ret_difference->added, arena);
	uid_set_init(&ret_difference->changed, arena);
	struct place old = {.snapshot = before};
	struct place new = {.snapshot = after};
	while (place_has(&old) || place_has(&new)) {
		if (skip_shared_block(&old, &new))
			continue;
		struct snapshot_message was =
			place_has(&old) ? place_message(&old) : (struct snapshot_message){0};
		struct snapshot_message is =
			place_has(&new) ? place_message(&new) : (struct snapshot_message){0};
		if (!place_has(&new) || (place_has(&old) && was.uid < is.uid)) {
			uid_set_add(&ret_difference->expunged, was.uid);
			place_next(&old);
		} else if (!place_has(&old) || is.uid < was.uid) {
			uid_set_add(&ret_difference->added, is.uid);
			place_next(&new);
		} else {
			if (was.modseq != is.modseq)
				uid_set_add(&ret_difference->changed, is.uid);
			place_next(&old);
			place_next(&new);
		}
	}
}
