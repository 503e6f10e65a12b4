#pragma once

/* The patterns that select mail by an envelope address. ASCII case is ignored. */

#include "base/slice.h"

/* Is the pattern "*TEXT*"? No address or domain ends with an asterisk. */
bool address_filter_is_partial(struct slice pattern);

/* The pattern is a whole address, a whole domain with or without its "@", "<>" for the empty
 * address, or "*TEXT*" for every address that contains the text. */
bool address_filter_matches(struct slice pattern, struct slice address);
