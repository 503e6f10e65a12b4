#include "mta/mailauth/tags.h"

#include "format/text/encoding.h"

static bool is_tag_name(struct slice name)
{
	if (!name.len || !ascii_is_alpha(AT(name, 0)))
		return false;
	for (size_t i = 1; i < name.len; i++)
		if (!ascii_is_alpha(AT(name, i)) && !ascii_is_digit(AT(name, i)) &&
			AT(name, i) != '_')
			return false;
	return true;
}

static const struct tag *find(const struct tag_list *tags, struct slice name)
{
	for (size_t i = 0; i < tags->count; i++)
		if (slice_equal(tags->items[i].name, name))
			return &tags->items[i];
	return NULL;
}

bool tags_parse(struct slice text, struct tag_list *ret_tags)
{
	ret_tags->count = 0;
	if (text.len > TAG_LIST_BYTES_MAX)
		return false;
	bool is_valid = true;
	struct slice part;
	while (slice_split(&text, ';', &part)) {
		if (!slice_trim(part).len)
			continue;
		size_t equals = slice_find_char(part, '=');
		struct slice name = slice_trim(slice_range(part, 0, equals));
		if (equals == part.len || !is_tag_name(name) || find(ret_tags, name) ||
			ret_tags->count == TAGS_MAX)
			is_valid = false;
		else
			ret_tags->items[ret_tags->count++] =
				(struct tag){name, slice_from(part, equals + 1)};
	}
	return is_valid;
}

const struct tag *tags_find(const struct tag_list *tags, const char *name)
{
	return find(tags, slice_from_cstr(name));
}

struct slice tags_value(const struct tag_list *tags, const char *name)
{
	const struct tag *tag = tags_find(tags, name);
	return tag ? slice_trim(tag->value) : SLICE_NONE;
}

size_t list_count(struct slice list, char separator, struct slice item)
{
	size_t count = 0;
	struct slice part;
	while (slice_split(&list, separator, &part))
		count += slice_equal_nocase(slice_trim(part), item);
	return count;
}

bool tag_base64(struct arena *arena, struct slice value, struct slice *ret_bytes)
{
	struct buf text = buf_in(arena);
	for (size_t i = 0; i < value.len; i++)
		if (slice_trim(slice_range(value, i, i + 1)).len)
			buf_append_char(&text, AT(value, i));
	while (text.len % 4)
		buf_append_char(&text, '=');
	return text.len && base64_decode(arena, buf_as_slice(&text), ret_bytes);
}
