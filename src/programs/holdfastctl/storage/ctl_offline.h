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
	uint64_t renewed, elsewhere, damaged; /* accounts */
};

/* Reads the settings and locks the directory, which must exist. From then on, root
 * works as the server's user. Call offline_close in any case. */
MUST_CHECK struct error *offline_open(
	struct op *op, const char *config_path, const char *directory, struct offline *ret_offline);

/* `content_store` NULL: the stores that the settings name. Else the embedded engine with that. */
MUST_CHECK struct error *offline_open_storage(
	struct op *op, struct offline *offline, const char *content_store);

/* New values depend on the clock's second, so the next renewal must not begin within this one. */
void offline_wait_for_next_second(void);

/* Renews every account, then lets a server start on the directory again. */
MUST_CHECK struct error *offline_renew(struct op *op, struct offline *offline);

/* Closes everything. Any files that root has written go to the server's user. */
MUST_CHECK struct error *offline_close(struct op *op, struct offline *offline);

/* As offline_open, but it creates the directory, validates the settings and calls
 * storage_open_unchecked. `directory` NULL: the one that the settings name. */
MUST_CHECK struct error *offline_open_unchecked(struct op *op, const char *config_path,
	const char *directory, bool creates_schema, struct offline *ret_offline);

/* The same, but it opens only the row store, and does not pass the feature gate. */
MUST_CHECK struct error *offline_open_rows(
	struct op *op, const char *config_path, const char *directory, struct offline *ret_offline);

/* Marks the store as incomplete, and removes all that a restore or a copy replaces. ERR_EXISTS: a
 * node is running. */
MUST_CHECK struct error *offline_empty(struct op *op, struct storage *storage, uint32_t run_number);

/* Creates the directory if it is missing, and gives all of it to its owner. If that is root, it
 * goes to `usual_owner`, or for 0 to the user that the settings name. */
MUST_CHECK struct error *offline_hand_over(struct op *op, const char *directory, uid_t usual_owner);
