#pragma once

/* Decides which account of a run an account restore reads, and who gets its mail. Addresses are
 * renamed and reused, so accounts are identified by their ids. */

#include "jobs/backup/restore_account.h"

struct target_lookup {
	struct backup_store *store;
	const struct run_manifest *manifest;
	struct mail_store *mails;
	struct accounts *accounts;
	const struct account_restoration *request;
	const struct restoration_report *report;
};

MUST_CHECK struct error *restore_find_source(
	struct op *op, const struct target_lookup *t, struct backup_entry *ret_entry);

/* Finds the account that receives the mail. If its user was removed, the user is created again,
 * disabled. */
MUST_CHECK struct error *restore_find_target(struct op *op, const struct target_lookup *t,
	const struct backup_entry *entry, struct account_id *ret_account);
