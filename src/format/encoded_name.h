#pragma once

#include "base/arena.h"

/* Returns an address field's value with each @ in an encoded display name replaced by "_". Mail
 * programs leave the @ unencoded there, and the name would then be parsed as a further author's
 * address. */
struct slice encoded_names_mask(struct arena *arena, struct slice value);
