#include "format/template.h"

#include "base/buf.h"
#include "format/text/charset.h"

#define VALUE_MAX 256

/* Takes the text before the next variable, and the variable, off *rest. False at the end. An
 * unknown variable has the index of the NULL in `names`. */
static bool next_variable(
	struct slice *rest, const char *const *names, struct slice *ret_before, size_t *ret_index)
{
	size_t start = slice_find(*rest, SLICE("${"));
	*ret_before = slice_range(*rest, 0, start);
	if (start == rest->len)
		return false;
	*rest = slice_from(*rest, start + 2);
	size_t end = slice_find_char(*rest, '}');
	struct slice name = end < rest->len ? slice_range(*rest, 0, end) : SLICE("");
	*ret_index = 0;
	while (names[*ret_index] && !slice_equal(name, slice_from_cstr(names[*ret_index])))
		++*ret_index;
	*rest = slice_from(*rest, end + 1);
	return true;
}

const char *template_check(struct arena *arena, struct slice text, const char *const *names)
{
	struct slice before;
	for (size_t index; next_variable(&text, names, &before, &index);) {
		if (names[index])
			continue;
		const char *problem = arena_printf(arena, "unknown variable; use ${%s}", names[0]);
		for (size_t i = 1; names[i]; i++)
			problem = arena_printf(arena, "%s%s${%s}", problem,
				names[i + 1] ? ", " : " or ", names[i]);
		return problem;
	}
	return NULL;
}

static void append_safely(struct buf *out, struct slice value)
{
	const size_t length = slice_truncate_utf8(value, VALUE_MAX).len;
	bool is_utf8 = utf8_is_valid(slice_range(value, 0, length));
	for (size_t i = 0; i < length; i++) {
		unsigned char c = (unsigned char)AT(value, i);
		bool is_safe = c >= ' ' && (c < 0x7f || (c > 0x7f && is_utf8));
		buf_append_char(out, is_safe ? (char)c : '?');
	}
}

struct slice template_fill(struct arena *arena, struct slice text, const char *const *names,
	const struct template_value *values)
{
	struct buf out = buf_in(arena);
	struct slice before;
	for (size_t index; next_variable(&text, names, &before, &index);) {
		buf_append(&out, before);
		if (names[index] && values[index].is_trusted)
			buf_append(&out, values[index].text);
		else if (names[index])
			append_safely(&out, values[index].text);
	}
	buf_append(&out, before);
	return buf_as_slice(&out);
}
