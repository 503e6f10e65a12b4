#pragma once

/* Parses the message ids that threads are built from (RFC 5256 3). Pure, any thread. */

#include "base/buf.h"

/* Parses the ids in a Message-ID, References or In-Reply-To value, in order, without brackets and
 * quotes. Of more than `most`, it returns the last ones. */
void message_ids_read(struct arena *arena, struct slice value, size_t most, struct slice **ret_ids,
	size_t *ret_count);
