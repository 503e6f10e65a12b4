#pragma once

/* Recognises a store that holds no mail, such as one that `init` has set up. */

#include "jobs/backup/restore.h"
#include "storage/blob/blob.h"

/* The content objects of the server's own notices in the store. The caller removes them after the
 * rows. Orphan collection finds any others. */
struct discarded_notices {
	struct blob_id ids[100];
	size_t count;
};

/* Fails with ERR_EXISTS if the store has mail other than the server's own notices, or has an
 * account that is in the run. `reading` may be NULL. */
MUST_CHECK struct error *unused_store_require(struct op *op, struct mail_store *mails,
	const struct run_read_options *reading, struct discarded_notices *inout_notices);
