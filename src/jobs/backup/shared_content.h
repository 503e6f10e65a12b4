#pragma once

/* A run may have a shared body in the entries of only some of the accounts that share it. That
 * happens if the body was damaged before the run read the other accounts. */

#include "jobs/backup/saved_account.h"

/* Adds the shared bodies that the account's own entry lacks, from the run's other entries. It reads
 * nothing if none is lacking. */
MUST_CHECK struct error *saved_account_add_shared(struct op *op, struct backup_store *store,
	const struct run_manifest *manifest, struct saved_account *account);
