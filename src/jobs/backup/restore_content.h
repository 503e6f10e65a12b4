#pragma once

/* Repairs the content of an account that is in no folder: its documents, such as the Sieve scripts,
 * and the mail in its vault. */

#include "jobs/backup/restore_account.h"
#include "jobs/backup/saved_account.h"

/* `saved` is the same account in a run. Content that stays damaged is counted as failed, with a
 * finding. */
MUST_CHECK struct error *restore_other_content(struct op *op, struct backup_store *store,
	const struct backup_source *server, const struct saved_account *saved,
	struct account_id account, const struct restoration_report *report);
