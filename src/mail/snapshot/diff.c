/* Compares two snapshots of one mailbox. */

#include "mail/snapshot/internal.h"

#include <stdlib.h>

#include "mail/snapshot/chunk.h"

/* A cursor over a snapshot's blocks. */
struct block_cursor {
	const struct snapshot *snapshot;
	size_t block;
	uint32_t at;
};

static bool cursor_is_valid(const struct block_cursor *cursor)
{
	return cursor->block < cursor->snapshot->block_count;
}

static struct snapshot_message cursor_message(const struct block_cursor *cursor)
{
	return message_in(cursor->snapshot->blocks[cursor->block], cursor->at);
}

static void cursor_next(struct block_cursor *cursor)
{
	if (++cursor->at == cursor->snapshot->blocks[cursor->block]->count) {
		cursor->block++;
		cursor->at = 0;
	}
}

static bool skip_shared_block(struct block_cursor *before, struct block_cursor *after)
{
	if (before->at || after->at || !cursor_is_valid(before) || !cursor_is_valid(after) ||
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
	struct block_cursor old = {.snapshot = before};
	struct block_cursor new = {.snapshot = after};
	while (cursor_is_valid(&old) || cursor_is_valid(&new)) {
		if (skip_shared_block(&old, &new))
			continue;
		struct snapshot_message was =
			cursor_is_valid(&old) ? cursor_message(&old) : (struct snapshot_message){0};
		struct snapshot_message is =
			cursor_is_valid(&new) ? cursor_message(&new) : (struct snapshot_message){0};
		if (!cursor_is_valid(&new) || (cursor_is_valid(&old) && was.uid < is.uid)) {
			uid_set_add(&ret_difference->expunged, was.uid);
			cursor_next(&old);
		} else if (!cursor_is_valid(&old) || is.uid < was.uid) {
			uid_set_add(&ret_difference->added, is.uid);
			cursor_next(&new);
		} else {
			if (was.modseq != is.modseq)
				uid_set_add(&ret_difference->changed, is.uid);
			cursor_next(&old);
			cursor_next(&new);
		}
	}
}
