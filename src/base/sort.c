#include "base/sort.h"

#include "base/slice.h"
#include "base/uuid.h"

int sort_by_slice(const void *left, const void *right)
{
	return slice_compare(*(const struct slice *)left, *(const struct slice *)right);
}

int sort_by_uuid(const void *left, const void *right)
{
	return uuid_compare(*(const struct uuid *)left, *(const struct uuid *)right);
}

int sort_by_u32(const void *left, const void *right)
{
	const uint32_t *a = left, *b = right;
	return (*a > *b) - (*a < *b);
}

int sort_by_u64(const void *left, const void *right)
{
	const uint64_t *a = left, *b = right;
	return (*a > *b) - (*a < *b);
}
