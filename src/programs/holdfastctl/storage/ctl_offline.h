#pragma once

/* Opens the data directory of a stopped server for holdfastctl, and renews UIDVALIDITY in it. */

#include <sys/types.h>

#include "base/config/config.h"
#include "programs/runtime/storage.h"

struct offline {
	struct config *config;
	struct data_directory data;
	struct storage storage;
	bool has_storage, acts_as_server;
	uint64_t renewed, elsewhere, damaged; /* accounts, by their renewal's outcome */
};

/* Reads the settings and locks the directory, which must exist. From then on, root
 * works as the server's user. Call offline_close in any case. */
MUST_CHECK struct error *offline_open(
	struct op *op, const char *config_path, const char *directory, struct offline *ret_offline);

/* Opens the stores that the settings name. If `content_store` is not NULL, it opens the embedded
 * engine instead, with that value of content.store. */
MUST_CHECK struct error *offline_open_storage(
	struct op *op, struct offline *offline, const char *content_store);

/* Waits for the next second. A new UIDVALIDITY is derived from the clock's second, so two renewals
 * must not share one. */
void offline_wait_for_next_second(void);

/* Renews the UIDVALIDITY of every account, and then lets a server start on the directory again. */
MUST_CHECK struct error *offline_renew(struct op *op, struct offline *offline);

/* Closes everything. Any files that root has written go to the server's user. */
MUST_CHECK struct error *offline_close(struct op *op, struct offline *offline);

/* As offline_open, but it creates the directory, validates the settings and calls
 * storage_open_unchecked. `directory` NULL: the one that the settings name. */
MUST_CHECK struct error *offline_open_unchecked(struct op *op, const char *config_path,
	const char *directory, bool creates_schema, struct offline *ret_offline);

/* Like offline_open_unchecked(), but opens only the row store, and skips the feature gate. */
MUST_CHECK struct error *offline_open_rows(
	struct op *op, const char *config_path, const char *directory, struct offline *ret_offline);

/* Marks the store as incomplete, and removes all that a restore or a copy replaces. ERR_EXISTS: a
 * node is running. */
MUST_CHECK struct error *offline_empty(struct op *op, struct storage *storage, uint32_t run_number);

/* Creates the directory if it is missing, and gives its contents to its owner. If the owner is
 * root, they go to `usual_owner` or, if that is 0, to the user that the settings name. */
MUST_CHECK struct error *offline_hand_over(struct op *op, const char *directory, uid_t usual_owner);
