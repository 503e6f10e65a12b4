#pragma once

/* Distinguishes lost content files from a wrong content folder, such as the mount point of a volume
 * that is not mounted. blob_file_open() is in blob.h. */

#include "storage/blob/blob.h"

/* Confirms that content which the store did not find is really missing. ERR_INVALID: nothing shows
 * that the store's folder is the one in which the file was stored. */
MUST_CHECK struct error *blob_file_confirm_missing(
	struct op *op, struct blob_store *files, struct blob_id id);

/* Records the operator's confirmation that `folder` is the right one, so that content which it
 * lacks counts as lost. */
MUST_CHECK struct error *blob_file_accept_loss(struct op *op, const char *folder);
