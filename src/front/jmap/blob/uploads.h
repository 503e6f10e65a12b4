#pragma once

/* Stores uploads, which only their uploader can find, until they expire. */

#include "mail/store/store.h"

/* Adds an upload, and removes as many of the user's oldest uploads as needed to make room. */
MUST_CHECK struct error *upload_add(struct op *op, struct mail_store *store, struct account_id user,
	struct account_id account, struct slice content, struct blob_id *ret_id);

/* ERR_NOT_FOUND unless the user has this upload in this account. */
MUST_CHECK struct error *upload_check(struct op *op, struct mail_store *store,
	struct account_id user, struct account_id account, struct blob_id id, uint64_t *ret_size,
	struct slice *ret_sha256);
