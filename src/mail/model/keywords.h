#pragma once

/* Converts between keyword names and the bits of a mailbox's slots. */

#include "mail/model/flags.h"

/* These functions convert keyword bits to names, which are borrowed from `slots`, and back. Unknown
 * names are left out. */
struct keyword_names keyword_names_in(
	struct arena *arena, const struct keyword_names *slots, const struct keyword_set *set);
struct keyword_set keyword_set_of(
	const struct keyword_names *slots, const struct slice *names, size_t count);
struct keyword_set keyword_set_translate(const struct keyword_set *set,
	const struct keyword_names *from, const struct keyword_names *to);
bool keyword_names_equal(const struct keyword_names *a, const struct keyword_names *b);
