#pragma once

/* A set of normalised domains as one text, separated by spaces. A single domain is a set too.
 * Callers use the empty text for "no restriction", so a set without domains is one space. */

#include "base/slice.h"

/* Takes the first domain off the set. False: there is none left. */
static inline bool domain_set_next(struct slice *set, struct slice *ret_domain)
{
	while (slice_split(set, ' ', ret_domain))
		if (ret_domain->len)
			return true;
	return false;
}

/* `name` is a domain or an address. */
static inline struct slice domain_of_name(struct slice name)
{
	size_t start = name.len;
	while (start && AT(name, start - 1) != '@')
		start--;
	return slice_from(name, start);
}

static inline bool domain_set_has(struct slice set, struct slice name)
{
	const struct slice wanted = domain_of_name(name);
	for (struct slice domain; domain_set_next(&set, &domain);)
		if (slice_equal_nocase(domain, wanted))
			return true;
	return false;
}
