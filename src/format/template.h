#pragma once

/* Texts with ${variables}. A value cannot start a line or name another variable. Pure. */

#include "base/arena.h"

struct template_value {
	struct slice text;
	bool is_trusted; /* the server has made it safe, so it is inserted as it is */
};

/* `names` ends with NULL. Returns NULL, or a message in the arena that lists the names. */
const char *template_check(struct arena *arena, struct slice text, const char *const *names);

/* values[i] belongs to names[i]. A value is cut at 256 bytes, and has '?' for control characters
 * and for bytes that are not UTF-8. */
struct slice template_fill(struct arena *arena, struct slice text, const char *const *names,
	const struct template_value *values);
