#include "format/login_reason.h"

#include "base/buf.h"

#define REASON_MAX 200
#define WITHHELD "(the reply may repeat the credentials)"

/* Removes backslashes, so that the secret is also found where a server has escaped it in a quoted
 * string. */
static struct slice without_backslashes(struct arena *arena, struct slice text)
{
	struct buf rest = buf_in(arena);
	for (size_t i = 0; i < text.len; i++)
		if (AT(text, i) != '\\')
			buf_append_char(&rest, AT(text, i));
	return buf_as_slice(&rest);
}

/* Looks for a run of 16 base64 characters in which a capital letter follows a lower-case one. That
 * is rare in words, and usual in base64. */
static bool has_base64(struct slice text)
{
	size_t run = 0;
	bool is_mixed = false;
	for (size_t i = 0; i < text.len; i++) {
		char c = AT(text, i);
		run = ascii_is_alpha(c) || ascii_is_digit(c) || c == '+' || c == '/' ? run + 1 : 0;
		is_mixed =
			run > 1 && (is_mixed || (c >= 'A' && c <= 'Z' && AT(text, i - 1) >= 'a'));
		if (run >= 16 && is_mixed)
			return true;
	}
	return false;
}

const char *login_reason(struct arena *arena, struct slice text, struct slice secret)
{
	struct slice plain = without_backslashes(arena, text);
	if (has_base64(text) || slice_find(plain, without_backslashes(arena, secret)) < plain.len)
		return WITHHELD;
	char *line = arena_cstr(arena, slice_range(slice_trim(text), 0, REASON_MAX));
	for (char *at = line; *at; at++)
		if (*at < ' ' || *at > '~')
			*at = '?';
	return line;
}
