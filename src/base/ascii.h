#pragma once

/* Classes of ASCII characters, and tests of a whole text against them. Unlike <ctype.h>, they
 * ignore the locale. The tests for letters and digits are in slice.h. Pure, any thread. */

#include "base/arena.h"

static inline bool ascii_is_blank(char c)
{
	return c == ' ' || c == '\t';
}

static inline bool ascii_is_space(char c)
{
	return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

static inline bool ascii_is_alnum_or(char c, const char *others)
{
	return ascii_is_alpha(c) || ascii_is_digit(c) || (c && strchr(others, c));
}

/* Does the text have only letters, digits and the `others`? True for an empty text. */
bool ascii_all_alnum_or(struct slice text, const char *others);

/* Is every byte between '!' and '~'? True for an empty text. */
bool ascii_all_visible(struct slice text);

/* Does the text have DEL or a byte below the space? */
bool ascii_has_control(struct slice text);

/* Returns a copy with A to Z in lower case. A NUL follows the copy. */
struct slice ascii_lower_copy(struct arena *arena, struct slice text);
