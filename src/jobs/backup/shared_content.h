#pragma once

/* A body that several accounts share may be in a run only for some of them, because it was damaged
 * before the others were read. */

#include "jobs/backup/saved_account.h"

/* Adds the shared bodies that the account's own entry lacks, from the run's other entries. It reads
 * nothing if none is lacking. */
MUST_CHECK struct error *saved_account_add_shared(struct op *op, struct backup_store *store,
	const struct run_manifest *manifest, struct saved_account *account);
