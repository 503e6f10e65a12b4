#pragma once

/* SPF macros (RFC 7208 7). */

#include "base/arena.h"

bool spf_is_macro_string(struct slice text);
bool spf_is_domain_spec(struct slice text);

/* Returns the value of a macro letter, which is in lower case. */
typedef struct slice (*spf_macro_value)(void *context, char letter);

/* Returns false for a syntax error, or if the result is unreasonably long. An explanation may also
 * contain spaces and the letters c, r and t. */
bool spf_macro_expand(struct arena *arena, struct slice text, bool is_explanation,
	spf_macro_value value, void *context, struct slice *ret_text);
