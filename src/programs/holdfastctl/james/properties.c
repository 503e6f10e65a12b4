#include "programs/holdfastctl/james/properties.h"

struct element *properties_parse(struct arena *arena, const char *file, struct slice text)
{
	struct element *root = ARENA_NEW(arena, struct element);
	struct slice line;
	*root = (struct element){file, file, ""};
	for (unsigned long number = 1; slice_split(&text, '\n', &line); number++) {
		const char *key = arena_cstr(arena, slice_trim(line));
		if (!*key || *key == '#' || *key == '!')
			continue;
		const size_t key_len = strcspn(key, "=: \t");
		const char *value = key + key_len + strspn(key + key_len, " \t");
		value += *value == '=' || *value == ':';

		/* Each key is inserted at the front, so that the last of several equal keys is
		 * found first. */
		struct element *child = ARENA_NEW(arena, struct element);
		*child = (struct element){file, arena_cstr(arena, slice_of(key, key_len)),
			value + strspn(value, " \t"), number, .next = root->children};
		root->children = child;
	}
	return root;
}
