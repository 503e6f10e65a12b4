#pragma once

/* The URL-safe form of base64 (RFC 4648 section 5). Pure. */

#include "base/buf.h"

/* Returns a NUL-terminated string without padding, in the arena. */
const char *base64url_encode(struct arena *arena, struct slice bytes);

/* Decodes text with or without padding. Returns false if the text is malformed. */
bool base64url_decode(struct arena *arena, struct slice text, struct slice *ret_bytes);
