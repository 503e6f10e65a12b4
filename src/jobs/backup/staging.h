#pragma once

/* To restore an account from a checkpoint, holdfastctl writes it as a run into a folder of the
 * server's data directory. The server then restores it as from any run. A restart removes the
 * folder. */

#include "mail/store/store.h"

const char *backup_staging_path(struct arena *arena, struct uuid id);
MUST_CHECK struct error *backup_staging_create(struct op *op, struct uuid id);

/* Writes the account as a run into `path`. `stored` gives the content as stored, still compressed
 * and encrypted. */
MUST_CHECK struct error *backup_stage_account(struct op *op, struct mail_store *mails,
	struct blob_store *stored, struct account_id account, const char *path);
