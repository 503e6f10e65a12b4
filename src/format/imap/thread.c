#include "format/imap/thread.h"

/* RFC 5256 3: <"a"@b> is <a@b>. */
static struct slice without_quotes(struct arena *arena, struct slice id)
{
	if (slice_find_char(id, '"') == id.len)
		return id;
	struct buf plain = buf_in(arena);
	for (size_t i = 0; i < id.len; i++) {
		if (AT(id, i) == '\\' && i + 1 < id.len)
			i++;
		else if (AT(id, i) == '"')
			continue;
		buf_append_char(&plain, AT(id, i));
	}
	return buf_as_slice(&plain);
}

void message_ids_read(struct arena *arena, struct slice value, size_t most, struct slice **ret_ids,
	size_t *ret_count)
{
	size_t count = 0, kept = 0;
	for (size_t i = 0; i < value.len; i++)
		count += AT(value, i) == '<';
	struct slice *ids = ARENA_ARRAY(arena, struct slice, count + 1);
	struct slice rest = value;
	while (rest.len) {
		rest = slice_from(rest, slice_find_char(rest, '<'));
		if (!rest.len)
			break;
		rest = slice_from(rest, 1);
		size_t end = slice_find_char(rest, '>');
		struct slice id = slice_range(rest, 0, end);
		/* If an id lacks its `>`, the last `<` starts the one that counts. */
		for (size_t again; (again = slice_find_char(id, '<')) < id.len;)
			id = slice_from(id, again + 1);
		if (end < rest.len && id.len)
			ids[kept++] = without_quotes(arena, id);
		rest = slice_from(rest, MIN_OF(end + 1, rest.len));
	}
	*ret_ids = ids + (kept > most ? kept - most : 0);
	*ret_count = MIN_OF(kept, most);
}
