#include "format/james_names.h"

#include "base/buf.h"

static struct slice after(struct slice text, struct slice mark)
{
	const size_t at = slice_find(text, mark);
	return at < text.len ? slice_from(text, at + mark.len) : text;
}

struct slice james_repository_name(struct arena *arena, struct slice url)
{
	/* Keep only the URL's path. The rest configures James's store, and may include a
	 * password. */
	struct slice part, path = after(after(url, SLICE("://")), SLICE("var/mail/"));
	while (slice_find_char(path, '@') < path.len)
		path = after(path, SLICE("@"));

	struct buf name = buf_in(arena);
	while (slice_split(&path, '/', &part)) {
		if (name.len && part.len)
			buf_append_char(&name, '-');
		for (size_t i = 0; i < part.len; i++)
			buf_append_char(
				&name, (char)(AT(part, i) == '.' ? '_' : ascii_lower(AT(part, i))));
	}
	return slice_equal(buf_as_slice(&name), SLICE("error")) ? SLICE("errors")
								: buf_as_slice(&name);
}

struct slice james_swap_separators(struct arena *arena, struct slice mailbox)
{
	char *swapped = arena_cstr(arena, mailbox);
	for (size_t i = 0; i < mailbox.len; i++)
		if (swapped[i] == '.' || swapped[i] == '/')
			swapped[i] = swapped[i] == '.' ? '/' : '.';
	return slice_of(swapped, mailbox.len);
}
