/* Converts between keyword names and the bits of a mailbox's slots. */

#include "mail/model/keywords.h"

struct keyword_names keyword_names_in(
	struct arena *arena, const struct keyword_names *slots, const struct keyword_set *set)
{
	struct keyword_names list = {0};
	if (keyword_set_is_empty(set))
		return list;
	list.names = ARENA_ARRAY(arena, struct slice, slots->count + 1);
	for (unsigned bit = 0; bit < slots->count; bit++)
		if (keyword_set_has(set, bit))
			list.names[list.count++] = slots->names[bit];
	return list;
}

struct keyword_set keyword_set_of(
	const struct keyword_names *slots, const struct slice *names, size_t count)
{
	struct keyword_set set = {0};
	for (size_t i = 0; i < count; i++) {
		int bit = keyword_names_find(slots, names[i]);
		if (bit >= 0)
			keyword_set_add(&set, (unsigned)bit);
	}
	return set;
}

struct keyword_set keyword_set_translate(const struct keyword_set *set,
	const struct keyword_names *from, const struct keyword_names *to)
{
	struct keyword_set translated = {0};
	if (keyword_set_is_empty(set) || keyword_names_equal(from, to))
		return *set;
	for (unsigned bit = 0; bit < from->count; bit++) {
		int there =
			keyword_set_has(set, bit) ? keyword_names_find(to, from->names[bit]) : -1;
		if (there >= 0)
			keyword_set_add(&translated, (unsigned)there);
	}
	return translated;
}

bool keyword_names_equal(const struct keyword_names *a, const struct keyword_names *b)
{
	bool is_equal = a->count == b->count;
	for (size_t i = 0; is_equal && i < a->count; i++)
		is_equal = slice_equal(a->names[i], b->names[i]);
	return is_equal;
}
