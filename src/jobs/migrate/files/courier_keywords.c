#include "jobs/migrate/files/courier_keywords.h"

#include "format/text/charset.h"
#include "jobs/migrate/files/files.h"
#include "jobs/migrate/flag_list.h"

#define DIRECTORY "courierimapkeywords"
#define LIST_BYTES_MAX MIB(256)
#define UPDATE_BYTES_MAX KIB(16)
#define NAMES_MAX 4096

static void add_keyword(struct arena *arena, struct buf *flags, struct slice name)
{
	flag_list_add_label(arena, flags, charset_decode(arena, SLICE(""), slice_trim(name)));
}

static void put(struct arena *arena, struct hash_map *keywords, struct slice unique,
	const struct buf *flags)
{
	struct slice *list = ARENA_NEW(arena, struct slice);
	*list = buf_as_slice(flags);
	hash_map_put(keywords, unique, list);
}

bool courier_keywords_parse(struct arena *arena, struct slice text, struct hash_map *keywords)
{
	struct slice *names = ARENA_ARRAY(arena, struct slice, NAMES_MAX);
	size_t count = 0;
	struct slice line;
	while (slice_split(&text, '\n', &line) && slice_trim(line).len) {
		if (count == NAMES_MAX)
			return false;
		names[count++] = line;
	}
	while (slice_split(&text, '\n', &line)) {
		struct buf flags = buf_in(arena);
		struct slice word;
		line = slice_trim(line);
		if (!line.len)
			continue;
		size_t colon = slice_find_char(line, ':');
		struct slice numbers = slice_from(line, colon + 1);
		if (colon == line.len || numbers.len > UPDATE_BYTES_MAX)
			return false;
		while (flag_list_next(&numbers, &word)) {
			uint32_t number;
			if (!slice_parse_u32(word, &number) || number >= count)
				return false;
			add_keyword(arena, &flags, names[number]);
		}
		put(arena, keywords, slice_range(line, 0, colon), &flags);
	}
	return true;
}

/* An update replaces a message's keywords. Its file is ".N.name", or "name" for the newest. N is a
 * time with a fixed number of digits, so the order of the names is the order of the updates. */
static struct error *read_update(
	struct op *op, const char *directory, const char *file, struct hash_map *keywords)
{
	struct slice unique = slice_from_cstr(file);
	struct buf flags = buf_in(&op->arena);
	struct slice text;
	struct slice line;
	if (*file == '.') {
		unique = slice_from(unique, 1);
		unique = slice_from(unique, slice_find_char(unique, '.') + 1);
	}
	TRY(file_read_text(op, directory, file, UPDATE_BYTES_MAX, &text));
	while (slice_split(&text, '\n', &line))
		add_keyword(&op->arena, &flags, line);
	put(&op->arena, keywords, unique, &flags);
	return NULL;
}

struct error *courier_keywords_read(struct op *op, const char *folder, struct hash_map *keywords)
{
	struct file_list files = {0};
	struct slice text;
	if (!file_is_directory(op, folder, DIRECTORY))
		return NULL;
	const char *directory = arena_printf(&op->arena, "%s/" DIRECTORY, folder);
	TRY(file_read_text(op, folder, DIRECTORY "/:list", LIST_BYTES_MAX, &text));
	if (!courier_keywords_parse(&op->arena, text, keywords))
		return op_fail(op, ERR_INVALID, DIRECTORY "/:list is malformed");
	TRY(file_list_add(op, directory, &files));
	for (size_t i = 0; i < files.count; i++)
		if (*files.items[i].name != ':')
			TRY(read_update(op, directory, files.items[i].name, keywords));
	return NULL;
}
