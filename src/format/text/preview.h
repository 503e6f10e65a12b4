#pragma once

/* A message's preview: its first words, as a message list shows them (RFC 8970). Thread-safe. */

#include "base/arena.h"

/* RFC 8970 3.2 allows 256 and recommends 200. */
#define PREVIEW_CHARACTERS_MAX 200

/* Returns UTF-8 with collapsed white space and no control characters, or nothing if the message has
 * no text. `message` may be truncated. */
struct slice preview_make(struct arena *arena, struct slice message);

/* The same for a message that has been scanned. */
struct mime_part;
struct slice preview_of_parts(
	struct arena *arena, struct slice message, const struct mime_part *root);
