#include "format/encoded_name.h"

#include "base/buf.h"

/* Is the word an encoded word (=?...?=) without any character that could end an address? */
static bool is_plain_encoded_word(struct slice word)
{
	for (size_t i = 0; i < word.len; i++)
		if (strchr("()[]:;\"\\", AT(word, i)))
			return false;
	return slice_starts_with(word, SLICE("=?")) && slice_ends_with(word, SLICE("?="));
}

struct slice encoded_names_mask(struct arena *arena, struct slice value)
{
	if (slice_find(value, SLICE("=?")) == value.len)
		return value;
	struct buf copy = buf_in(arena);
	buf_append(&copy, value);
	bool is_name = false;
	/* Scan backwards, because only a "<" after the words shows that they are a display name. */
	for (size_t end = value.len; end;) {
		size_t start = end;
		while (start && !strchr(" \t\r\n<>,", AT(value, start - 1)))
			start--;
		char before = start ? AT(value, start - 1) : ' ';
		if (is_name && before != '<' &&
			is_plain_encoded_word(slice_range(value, start, end)))
			for (size_t i = start; i < end; i++)
				if (AT(copy, i) == '@')
					AT(copy, i) = '_';
		is_name = before == '<' || (is_name && before != ',' && before != '>');
		end = start ? start - 1 : 0;
	}
	return buf_as_slice(&copy);
}
