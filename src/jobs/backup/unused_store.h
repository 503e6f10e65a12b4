#pragma once

/* Recognises a store that holds no mail, such as one that `init` has set up. */

#include "jobs/backup/restore.h"
#include "storage/blob/blob.h"

/* Their objects, which the caller removes after the rows. Orphan collection finds any others. */
struct discarded_notices {
	struct blob_id ids[100];
	size_t count;
};

/* ERR_EXISTS: it has mail other than the server's own notices, or an account of the run, which may
 * be NULL. */
MUST_CHECK struct error *unused_store_require(struct op *op, struct mail_store *mails,
	const struct run_reading *reading, struct discarded_notices *inout_notices);
