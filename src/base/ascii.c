#include "base/ascii.h"

bool ascii_all_alnum_or(struct slice text, const char *others)
{
	for (size_t i = 0; i < text.len; i++)
		if (!ascii_is_alnum_or(AT(text, i), others))
			return false;
	return true;
}

bool ascii_all_visible(struct slice text)
{
	for (size_t i = 0; i < text.len; i++)
		if (AT(text, i) <= ' ' || AT(text, i) > '~')
			return false;
	return true;
}

bool ascii_has_control(struct slice text)
{
	for (size_t i = 0; i < text.len; i++)
		if ((uint8_t)AT(text, i) < ' ' || AT(text, i) == 0x7f)
			return true;
	return false;
}

struct slice ascii_lower_copy(struct arena *arena, struct slice text)
{
	char *copy = arena_cstr(arena, text);
	for (size_t i = 0; i < text.len; i++)
		copy[i] = ascii_lower(copy[i]);
	return slice_of(copy, text.len);
}
