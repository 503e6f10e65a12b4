#pragma once

/* Restores the mail that a user no longer has, from a backup run into a running server. Of the run,
 * it reads the catalog and that account. It deletes only damaged mail that it replaces, and can be
 * repeated. */

#include "jobs/backup/indexer.h"
#include "jobs/backup/runs.h"
#include "users/directory/account.h"

struct account_restoration {
	uint32_t run;           /* the run number that the operator gave; 0: the newest */
	uint32_t chosen_run;    /* the number of the run that is read */
	struct slice account;   /* the account's address or id in the backup */
	struct slice to;        /* the address of the user who gets the mail */
	struct slice folder;    /* restore only this folder and those below it; empty: all */
	struct slice into;      /* the folders are created below this one; empty: at the top */
	bool has_chosen_target; /* the operator has named `to`, which may be another person */
	bool wants_scripts, wants_purged;
	bool allows_other_tenant; /* the mail may go to another tenant than it had in the run */
	struct uuid staging;      /* if not nil, the run is in this staging folder (staging.h) */
};

struct restoration_report {
	uint64_t *total, *restored, *present, *failed, *replaced, *scripts, *purged;
	void (*add_finding)(void *context, const char *text);
	void *context;
};

/* A user who has been removed is created again, disabled, unless the mail goes to another address.
 */
MUST_CHECK struct error *backup_restore_account(struct op *op, struct backup_store *store,
	const struct backup_source *server, struct accounts *accounts,
	const struct account_restoration *request, const struct restoration_report *report);
