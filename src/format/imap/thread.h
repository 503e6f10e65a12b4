#pragma once

/* Parses the message ids that threads are built from (RFC 5256 3). Pure, any thread. */

#include "base/buf.h"

/* Ids of a Message-ID, References or In-Reply-To field's value, without brackets and quotes, in
 * order; at most so many, the last ones. */
void message_ids_read(struct arena *arena, struct slice value, size_t most, struct slice **ret_ids,
	size_t *ret_count);
