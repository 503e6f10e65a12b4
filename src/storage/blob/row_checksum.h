#pragma once

/* Verifies an object that has lost its checksum metadata against the checksum in the rows. */

#include "storage/blob/blob.h"

/* Verifies `bytes`, the whole object as stored. ERR_CORRUPT: the checksum differs, or none is known
 * and the object is not held content (it has no hold, and op->accepts_no_checksum is not set). */
MUST_CHECK struct error *row_checksum_verify(
	struct op *op, struct engine *engine, struct blob_id id, struct slice bytes);
