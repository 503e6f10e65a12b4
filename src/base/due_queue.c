#include "base/due_queue.h"

#include <stdlib.h>

void due_queue_done(struct due_queue *queue)
{
	free(queue->heap);
	*queue = (struct due_queue){0};
}

static void put(struct due_queue *queue, size_t place, struct due_entry *entry)
{
	queue->heap[place] = entry;
	entry->place = place;
}

/* Moves the entry from a vacant position up or down to where it belongs. */
static void sift(struct due_queue *queue, size_t place, struct due_entry *entry)
{
	struct due_entry **heap = queue->heap;
	for (; place > 1 && heap[place / 2]->at > entry->at; place /= 2)
		put(queue, place, heap[place / 2]);
	for (size_t child = 2 * place; child <= queue->count; child = 2 * place) {
		child += child < queue->count && heap[child + 1]->at < heap[child]->at;
		if (heap[child]->at >= entry->at)
			break;
		put(queue, place, heap[child]);
		place = child;
	}
	put(queue, place, entry);
}

void due_queue_set(struct due_queue *queue, struct due_entry *entry, uint64_t at)
{
	if (queue->count + 1 >= queue->capacity) {
		queue->capacity = queue->capacity ? queue->capacity * 2 : 16;
		queue->heap =
			heap_realloc(queue->heap, queue->capacity * sizeof(struct due_entry *));
	}
	entry->at = at;
	sift(queue, entry->place ? entry->place : ++queue->count, entry);
}

void due_queue_remove(struct due_queue *queue, struct due_entry *entry)
{
	struct due_entry *last = queue->heap[queue->count--];
	if (last != entry)
		sift(queue, entry->place, last);
	entry->place = 0;
}

size_t due_queue_list(const struct due_queue *queue, uint64_t now, struct arena *arena,
	struct due_entry ***ret_entries)
{
	const size_t size = sizeof(struct due_entry *);
	size_t count = 0, capacity = 16;
	struct due_entry **due = arena_alloc_raw(arena, capacity * size);
	if (queue->count && queue->heap[1]->at <= now)
		due[count++] = queue->heap[1];
	for (size_t i = 0; i < count; i++) {
		if (count + 2 > capacity) {
			due = arena_grow(arena, due, capacity * size, 2 * capacity * size);
			capacity *= 2;
		}
		size_t last = MIN_OF(2 * due[i]->place + 1, queue->count);
		for (size_t child = 2 * due[i]->place; child <= last; child++)
			if (queue->heap[child]->at <= now)
				due[count++] = queue->heap[child];
	}
	*ret_entries = due;
	return count;
}
