#pragma once

/* Comparators (RFC 4790, 5051) and match types (RFC 5228, 5231, the regex draft), for Sieve and the
 * administrator's rules. All work is charged to a budget. Pure, any thread. */

#include "base/arena.h"

enum match_comparator {
	COMPARATOR_ASCII_CASEMAP,
	COMPARATOR_OCTET,
	COMPARATOR_ASCII_NUMERIC, /* only with MATCH_IS and MATCH_RELATION */
	COMPARATOR_UNICODE_CASEMAP,
};

enum match_type { MATCH_IS, MATCH_CONTAINS, MATCH_WILDCARD, MATCH_REGEX, MATCH_RELATION };

/* The value is on the left, the key on the right. */
enum match_relation {
	RELATION_EQ,
	RELATION_NE,
	RELATION_GT,
	RELATION_GE,
	RELATION_LT,
	RELATION_LE
};

/* All zeros is Sieve's default: :is with i;ascii-casemap. */
struct match_spec {
	enum match_type type;
	enum match_comparator comparator;
	enum match_relation relation;
};

#define MATCH_REGEX_MAX 4096

/* Prepared once, then immutable. It lives in an arena and needs no clean-up. */
struct match_key {
	struct slice text; /* case-folded as the comparator requires */
	const struct match_regex *regex;
	size_t bytes; /* the memory that preparing the key took */
};

/* ${0} to ${9}. They borrow from the value. */
#define MATCH_CAPTURES 10
struct match_captures {
	struct slice parts[MATCH_CAPTURES];
};

enum match_result {
	MATCH_NO,
	MATCH_YES,
	MATCH_TOO_COSTLY, /* the budget or a limit of PCRE2 ran out, so the result is unknown */
};

/* "i;octet" and "ge", in any case. False for an unknown name. */
bool match_comparator_named(struct slice name, enum match_comparator *ret_comparator);
bool match_relation_named(struct slice name, enum match_relation *ret_relation);

/* Returns NULL, or one line that says why the key is invalid. The key may borrow from `text`.
 * Regular expressions are POSIX extended ones, with \w, \s, \d, \b, \< and \> in addition. */
MUST_CHECK const char *match_key_prepare(
	struct arena *arena, struct match_spec spec, struct slice text, struct match_key *ret_key);

/* Does the value match any of the keys? *steps is the remaining budget; a step is about one byte
 * compared, or a nanosecond. `ret_captures` may be NULL, and is written only when a wildcard or a
 * regular expression matches. */
enum match_result match_any(struct match_spec spec, const struct match_key *keys, size_t key_count,
	struct slice value, uint64_t *steps, struct match_captures *ret_captures);

/* Takes `cost` from the budget. False, and nothing is left, if it does not suffice. */
static inline bool match_spend(uint64_t *steps, uint64_t cost)
{
	bool suffices = *steps >= cost;
	*steps = suffices ? *steps - cost : 0;
	return suffices;
}
