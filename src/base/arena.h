#pragma once

/* A bump allocator for the memory of one operation, which is all freed together. It is not
 * thread-safe: an arena belongs to one operation at a time. Running out of memory aborts, so no
 * call returns NULL. */

#include <stdarg.h>

#include "base/slice.h"

struct arena_block;

struct arena {
	struct arena_block *current;
	size_t used; /* bytes taken from the current block */
};

struct arena_mark {
	struct arena_block *block;
	size_t used;
};

void arena_init(struct arena *arena);
void arena_done(struct arena *arena);

/* Zeroed, aligned for any type. Lives until arena_release to an earlier mark, or arena_done. */
void *arena_alloc(struct arena *arena, size_t size);

/* Not zeroed; for buffers about to be filled. */
void *arena_alloc_raw(struct arena *arena, size_t size);

/* Enlarges an allocation; in place when it was the last one. */
void *arena_grow(struct arena *arena, void *old, size_t old_size, size_t new_size);

struct arena_mark arena_mark(const struct arena *arena);

/* Frees everything allocated since the mark. */
void arena_release(struct arena *arena, struct arena_mark mark);

struct slice arena_dup(struct arena *arena, struct slice bytes);

/* NUL-terminated copy, for library calls. */
char *arena_cstr(struct arena *arena, struct slice bytes);

char *arena_printf(struct arena *arena, const char *format, ...) PRINTF_LIKE(2, 3);
char *arena_vprintf(struct arena *arena, const char *format, va_list args) PRINTF_LIKE(2, 0);
struct slice slice_printf(struct arena *arena, const char *format, ...) PRINTF_LIKE(2, 3);

/* The size of `count` elements. An overflow gives SIZE_MAX, which no allocation can have. */
static inline size_t array_bytes(size_t count, size_t element_size)
{
	size_t bytes;
	return __builtin_mul_overflow(count, element_size, &bytes) ? SIZE_MAX : bytes;
}

#define ARENA_NEW(arena, type) ((type *)arena_alloc((arena), sizeof(type)))
#define ARENA_ARRAY(arena, type, count) \
	((type *)arena_alloc((arena), array_bytes((size_t)(count), sizeof(type))))

/* Returns `array`, moved if necessary, with room for one more element. The capacity is implied by
 * `count`, so the array must start as NULL and grow only through this function. */
void *arena_make_room(struct arena *arena, void *array, size_t count, size_t element_size);

/* Appends an element to such an array, and yields its address. */
#define ARENA_PUSH(arena, array, count)                                                      \
	((array) = arena_make_room((arena), (array), (count), sizeof(__typeof__(*(array)))), \
		&(array)[(count)++])

/* These are arena_make_room and ARENA_PUSH for an array that records its capacity, because elements
 * are also removed from it or because it starts with some. The new element is not zeroed. */
void *arena_reserve(struct arena *arena, void *array, size_t count, size_t *inout_capacity,
	size_t element_size);

#define ARENA_PUSH_SIZED(arena, array, count, capacity)                                 \
	((array) = arena_reserve(                                                       \
		 (arena), (array), (count), &(capacity), sizeof(__typeof__(*(array)))), \
		&(array)[(count)++])

/* Heap allocation, for memory that outlives an operation. These abort instead of returning NULL.
 * heap_alloc returns zeroed memory. */
void *heap_alloc(size_t size);
void *heap_realloc(void *old, size_t size);
char *heap_cstr(struct slice bytes);

#define HEAP_NEW(type) ((type *)heap_alloc(sizeof(type)))

/* These are arena_make_room and ARENA_PUSH for an array on the heap, which the caller frees. The
 * new element is not zeroed. The caller may lower `count` to remove elements. */
void *heap_make_room(void *array, size_t count, size_t element_size);

#define HEAP_PUSH(array, count)                                                    \
	((array) = heap_make_room((array), (count), sizeof(__typeof__(*(array)))), \
		&(array)[(count)++])
