/* Implements guessable.h with zxcvbn-c. */

#include "users/auth/guessable.h"

#include <zxcvbn.h>

#include "base/ascii.h"
#include "base/domain_set.h"

/* This is log2(10^8), from which zxcvbn calls a password safe against online guessing. */
#define BITS_MIN 26.6
/* zxcvbn's running time grows faster than the password's length, and this many bytes are enough for
 * a verdict. */
#define JUDGED_BYTES_MAX 100

/* Returns the address, its local part, its domain and each of its words, as a NULL-terminated
 * array. */
static const char **words_of(struct arena *arena, struct slice address)
{
	const char **words = ARENA_ARRAY(arena, const char *, address.len + 5), **next = words;
	*next++ = arena_cstr(arena, address);
	*next++ = arena_cstr(arena, slice_range(address, 0, slice_find_char(address, '@')));
	*next++ = arena_cstr(arena, domain_of_name(address));
	for (size_t start = 0, at = 0; at <= address.len; at++) {
		if (at < address.len && !strchr("@.-_", AT(address, at)))
			continue;
		if (at > start)
			*next++ = arena_cstr(arena, slice_range(address, start, at));
		start = at + 1;
	}
	*next = NULL;
	return words;
}

bool password_is_guessable(struct op *op, struct slice password, struct slice address)
{
	const char *judged = arena_cstr(&op->arena, slice_range(password, 0, JUDGED_BYTES_MAX));
	const char **words = words_of(&op->arena, ascii_lower_copy(&op->arena, address));
	return ZxcvbnMatch(judged, words, NULL) < BITS_MIN;
}
