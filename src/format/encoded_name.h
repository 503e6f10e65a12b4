#pragma once

#include "base/arena.h"

/* Mail programs leave an @ unencoded in an encoded display name. This replaces it in the value of
 * an address field, so that the name does not pass for another author. */
struct slice encoded_names_mask(struct arena *arena, struct slice value);
