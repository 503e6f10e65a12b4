#pragma once

#include <stddef.h>

/* A binary search. It returns the first `index` below `count` for which `condition` is true, or
 * `count` if there is none. The condition must also be true for every later index. */
#define FIRST_INDEX_WHERE(index, count, condition)                         \
	({                                                                 \
		size_t first_ = 0, end_ = (count);                         \
		while (first_ < end_) {                                    \
			const size_t index = first_ + (end_ - first_) / 2; \
			if (condition)                                     \
				end_ = index;                              \
			else                                               \
				first_ = index + 1;                        \
		}                                                          \
		first_;                                                    \
	})

/* Comparators for qsort() and bsearch(), which give ascending order. Each also serves a struct
 * whose first member has that type. */

int sort_by_slice(const void *left, const void *right);
int sort_by_uuid(const void *left, const void *right); /* typed ids too, such as account_id */
int sort_by_u32(const void *left, const void *right);
int sort_by_u64(const void *left, const void *right);
