#pragma once

/* Comparators for qsort() and bsearch(), which give ascending order. Each also serves a struct
 * whose first member has that type. */

int sort_by_slice(const void *left, const void *right);
int sort_by_uuid(const void *left, const void *right); /* typed ids too, such as account_id */
int sort_by_u32(const void *left, const void *right);
int sort_by_u64(const void *left, const void *right);
