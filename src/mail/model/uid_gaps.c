/* The stored form is the first and last UID of each gap, as two u32, ascending. */

#include "mail/model/uid_gaps.h"

#define GAP_MIN 65536
/* The number of gaps is limited, because the list is written with every change of its mailbox. */
#define GAPS_MAX 256
#define GAP_BYTES 8

static bool next_gap(struct reader *reader, struct uid_range *ret_gap)
{
	ret_gap->first = reader_u32(reader);
	ret_gap->last = reader_u32(reader);
	return !reader->failed;
}

static struct slice without_smallest(struct arena *arena, struct slice gaps)
{
	struct reader reader = reader_of(gaps);
	struct buf rest = buf_in(arena);
	struct uid_range gap;
	uint32_t smallest = UINT32_MAX;
	size_t at = 0;
	for (size_t i = 0; next_gap(&reader, &gap); i += GAP_BYTES)
		if (gap.last - gap.first < smallest) {
			smallest = gap.last - gap.first;
			at = i;
		}
	buf_append(&rest, slice_range(gaps, 0, at));
	buf_append(&rest, slice_from(gaps, at + GAP_BYTES));
	return buf_as_slice(&rest);
}

struct slice uid_gaps_add(struct arena *arena, struct slice gaps, uint32_t first, uint32_t last)
{
	struct buf more = buf_in(arena);
	if (last - first < GAP_MIN)
		return gaps;
	buf_append(&more, gaps);
	buf_u32(&more, first);
	buf_u32(&more, last);
	gaps = buf_as_slice(&more);
	return gaps.len / GAP_BYTES > GAPS_MAX ? without_smallest(arena, gaps) : gaps;
}

uint64_t uid_after_gaps(struct slice gaps, uint64_t uid)
{
	struct reader reader = reader_of(gaps);
	for (struct uid_range gap; next_gap(&reader, &gap) && gap.first <= uid;)
		uid = MAX_OF(uid, (uint64_t)gap.last + 1);
	return uid;
}

void uid_set_add_without_gaps(struct uid_set *set, struct slice gaps, uint32_t first, uint32_t last)
{
	struct reader reader = reader_of(gaps);
	uint64_t from = first;
	for (struct uid_range gap; next_gap(&reader, &gap) && gap.first <= last;) {
		if (gap.first > from)
			uid_set_add_range(set, (uint32_t)from, gap.first - 1);
		from = MAX_OF(from, (uint64_t)gap.last + 1);
	}
	if (from <= last)
		uid_set_add_range(set, (uint32_t)from, last);
}
