#pragma once

/* Verifies an object that has lost its checksum metadata against the checksum in the rows. */

#include "storage/blob/blob.h"

/* `bytes` is the whole object as stored. ERR_CORRUPT: it differs, or no checksum is known and it is
 * not held content. */
MUST_CHECK struct error *row_checksum_verify(
	struct op *op, struct engine *engine, struct blob_id id, struct slice bytes);
