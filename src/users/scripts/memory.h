#pragma once

/* Stores what Sieve remembers between deliveries: vacation replies and the ids of the duplicate
 * test. */

#include "mail/store/store.h"

MUST_CHECK struct error *sieve_memory_has(struct op *op, struct mail_store *store,
	struct account_id account, struct slice key, bool *ret_has);

/* Remembers the key for `seconds`, but for at most 60 days. */
MUST_CHECK struct error *sieve_memory_add(struct op *op, struct mail_store *store,
	struct account_id account, struct slice key, uint64_t seconds);
