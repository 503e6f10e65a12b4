#pragma once

/* Parses a part's Content-* fields. Thread-safe. */

#include "format/mime.h"

/* Consumes a token from *text, after white space and comments. Empty if no token comes next. */
struct slice mime_token(struct slice *text);

/* Parses a field's parameters, from its first `;`. RFC 2231 continuations (name*0, name*1) are
 * joined in numerical order. If any piece was encoded, the joined name ends in `*` and the plain
 * pieces are escaped. */
struct mime_parameter *mime_parameters(struct arena *arena, struct slice text);

/* Returns a parameter's bytes, decoding `name*` but converting no charset. It is for values such as
 * a boundary or a charset's name. SLICE_NONE if absent. */
struct slice mime_parameter_bytes(
	struct arena *arena, const struct mime_parameter *first, struct slice name);

/* Fills in the part from its header. Without a Content-Type it is text/plain, or with
 * `default_message` message/rfc822 (RFC 2046 5.1.5). */
void mime_read_fields(
	struct arena *arena, struct slice header, bool default_message, struct mime_part *part);

/* Returns the body of a part without its Content-Transfer-Encoding. It may borrow from the message.
 */
struct slice mime_decoded_body(
	struct arena *arena, const struct mime_part *part, struct slice message);
