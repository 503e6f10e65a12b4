/* Matches envelope addresses against the filters of the queue and the repositories. */

#include "format/address_filter.h"

bool address_filter_is_partial(struct slice pattern)
{
	return pattern.len > 2 && AT(pattern, 0) == '*' && AT(pattern, pattern.len - 1) == '*';
}

static bool contains(struct slice address, struct slice part)
{
	for (size_t i = 0; i < address.len; i++)
		if (slice_starts_with_nocase(slice_from(address, i), part))
			return true;
	return false;
}

bool address_filter_matches(struct slice pattern, struct slice address)
{
	if (slice_equal(pattern, SLICE("<>")))
		return !address.len;
	if (address_filter_is_partial(pattern))
		return contains(address, slice_range(pattern, 1, pattern.len - 1));
	if (slice_equal_nocase(pattern, address))
		return true;

	const struct slice domain = slice_from(pattern, slice_starts_with(pattern, SLICE("@")));
	return address.len > domain.len && AT(address, address.len - domain.len - 1) == '@' &&
	       slice_equal_nocase(domain, slice_from(address, address.len - domain.len));
}
