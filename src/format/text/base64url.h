#pragma once

/* The URL-safe form of base64 (RFC 4648 section 5). Pure. */

#include "base/buf.h"

/* NUL-terminated and without padding, in the arena. */
const char *base64url_encode(struct arena *arena, struct slice bytes);

/* Padding is optional. */
bool base64url_decode(struct arena *arena, struct slice text, struct slice *ret_bytes);
