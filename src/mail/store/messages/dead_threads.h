#pragma once

/* Removes the keys of threads that have no message left. */

#include "mail/store/store.h"

/* Removes only keys that were created up to the MODSEQ `up_to`. The log must have expired up to
 * there, or a repair would find those keys missing. One call may leave some keys for the next. It
 * adds the number of rows that it has read to *inout_rows. */
MUST_CHECK struct error *dead_threads_remove(struct op *op, struct mail_store *store,
	struct account_id account, uint64_t up_to, uint64_t *inout_rows);
