#include "mail/store/folders/namespaces.h"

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
	return slice_from_cstr(arena_printf(arena, SLICE_FMT " (private)" SLICE_FMT,
		SLICE_ARG(slice_range(path, 0, end)), SLICE_ARG(slice_from(path, end))));
}
