#pragma once

/* Tells lost content files from a folder that is not the right one, such as the mount point of a
 * volume that is not mounted. blob_file_open() is in blob.h. */

#include "storage/blob/blob.h"

/* For content that the store has not found. ERR_INVALID: nothing shows that this is the folder in
 * which its file would be. */
MUST_CHECK struct error *blob_file_confirm_missing(
	struct op *op, struct blob_store *files, struct blob_id id);

/* Records the operator's word that `folder` is the right one, so what it lacks is lost. */
MUST_CHECK struct error *blob_file_accept_loss(struct op *op, const char *folder);
