#include "mail/store/folders/namespaces.h"

#include "base/buf.h"

struct sharing_config sharing_config = {.shared_root = "Shared", .other_users_root = "Other Users"};

bool path_is_reserved(struct slice path)
{
	const struct sharing_config *config = &sharing_config;
	struct slice top = slice_range(path, 0, slice_find_char(path, '/'));
	return top.len && (slice_equal(top, slice_from_cstr(config->other_users_root)) ||
				  (config->shared_account &&
					  slice_equal(top, slice_from_cstr(config->shared_root))));
}

struct slice path_unreserved(struct arena *arena, struct slice path)
{
	size_t end = slice_find_char(path, '/');
	if (!path_is_reserved(path))
		return path;
	return slice_printf(arena, SLICE_FMT " (private)" SLICE_FMT,
		SLICE_ARG(slice_range(path, 0, end)), SLICE_ARG(slice_from(path, end)));
}

struct naming_config naming_config;

#define PREFIX SLICE("INBOX/")

/* If the hierarchy separator is a dot, each of these characters in a stored path is shown to
 * clients as the next one, and the last as the first. So a slash is shown as a dot, and a literal
 * dot as U+FF0E. U+2215, which an import stores for a literal slash, is shown as a slash. */
static const struct slice cycle[] = {
	SLICE_INIT("/"), SLICE_INIT("."), SLICE_INIT("\uff0e"), SLICE_INIT("\u2215")};

static struct slice rotate(struct arena *arena, struct slice text, size_t steps)
{
	struct buf out = buf_in(arena);
	if (naming_config.separator != SEPARATOR_DOT || !text.len)
		return text;
	while (text.len) {
		size_t i = 0;
		while (i < ARRAY_SIZE(cycle) && !slice_starts_with(text, cycle[i]))
			i++;
		bool is_plain = i == ARRAY_SIZE(cycle);
		buf_append(&out, is_plain ? slice_range(text, 0, 1)
					  : cycle[(i + steps) % ARRAY_SIZE(cycle)]);
		text = slice_from(text, is_plain ? 1 : cycle[i].len);
	}
	return buf_as_slice(&out);
}

struct slice path_with_prefix(struct arena *arena, struct slice path)
{
	struct buf out = buf_in(arena);
	if (!naming_config.has_inbox_prefix || !path.len || slice_equal(path, SLICE("INBOX")) ||
		path_is_reserved(path))
		return path;
	buf_append(&out, PREFIX);
	buf_append(&out, path);
	return buf_as_slice(&out);
}

struct slice name_with_slashes(struct arena *arena, struct slice name)
{
	return rotate(arena, name, ARRAY_SIZE(cycle) - 1);
}

struct slice path_to_name(struct arena *arena, struct slice path)
{
	return rotate(arena, path_with_prefix(arena, path), 1);
}

struct slice name_to_path(struct arena *arena, struct slice name)
{
	struct slice path = name_with_slashes(arena, name);
	if (naming_config.has_inbox_prefix && path.len > PREFIX.len &&
		slice_starts_with_nocase(path, PREFIX))
		return slice_from(path, PREFIX.len);
	return path;
}
