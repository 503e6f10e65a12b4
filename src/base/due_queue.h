#pragma once

/* A priority queue by due time, as a binary heap, so that finding the due entries does not visit
 * the others. The caller owns the entries' memory. Not thread-safe. A zeroed queue is empty. */

#include <stdint.h>

#include "base/arena.h"

struct due_entry {
	uint64_t at;  /* in any unit; changed by due_queue_set only */
	size_t place; /* heap index from 1; 0 if not queued */
};

struct due_queue {
	struct due_entry **heap;
	size_t count;
	size_t capacity;
};

/* Frees the heap, but not the entries. */
void due_queue_done(struct due_queue *queue);

/* Adds the entry, or reschedules it if it is queued already. */
void due_queue_set(struct due_queue *queue, struct due_entry *entry, uint64_t at);

/* The entry must be in the queue. */
void due_queue_remove(struct due_queue *queue, struct due_entry *entry);

/* Lists the entries that are due at `now` in the arena, and returns their number. The earliest is
 * first, and the rest are unordered. They stay in the queue. */
size_t due_queue_list(const struct due_queue *queue, uint64_t now, struct arena *arena,
	struct due_entry ***ret_entries);
