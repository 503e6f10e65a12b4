/* Maps environment variables to settings and back. */

#include "base/config/environment.h"

#include <unistd.h>

#include "base/buf.h"

#define PREFIX "HOLDFAST__"

static struct slice setting_of(struct arena *arena, struct slice variable)
{
	struct buf name = buf_in(arena);
	for (size_t i = strlen(PREFIX); i < variable.len; i++) {
		if (slice_starts_with(slice_from(variable, i), SLICE("__"))) {
			buf_append_char(&name, '.');
			i++;
		} else {
			buf_append_char(&name, ascii_lower(AT(variable, i)));
		}
	}
	return buf_as_slice(&name);
}

struct error *environment_read(struct op *op, environment_visitor visit, void *context)
{
	for (char **at = environ; at && *at; at++) {
		struct slice pair = slice_from_cstr(*at);
		struct slice variable = slice_range(pair, 0, slice_find_char(pair, '='));
		if (!slice_starts_with(variable, SLICE(PREFIX)))
			continue;
		/* A value that comes from a file often ends in a line break. */
		struct error *err = visit(op, context, setting_of(&op->arena, variable),
			slice_trim(slice_from(pair, variable.len + 1)));
		if (err)
			return op_fail(op, ERR_INVALID, SLICE_FMT ": %s", SLICE_ARG(variable),
				err->message);
	}
	return NULL;
}

const char *environment_name(struct arena *arena, const char *setting)
{
	struct buf name = buf_in(arena);
	buf_append(&name, SLICE(PREFIX));
	for (const char *at = setting; *at; at++) {
		if (*at == '.')
			buf_append(&name, SLICE("__"));
		else
			buf_append_char(&name, ascii_upper(*at));
	}
	return arena_cstr(arena, buf_as_slice(&name));
}
