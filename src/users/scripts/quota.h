#pragma once

/* The Sieve quota limits the total size of a user's scripts. It is the user's own quota, else the
 * quota that is stored for all users, else sieve.quota. The nil account stands for all users. */

#include "mail/store/store.h"

#define SIEVE_QUOTA_UNSET UINT64_MAX
/* A higher quota is capped to this size, because all scripts are one document, which a delivery
 * reads whole. */
#define SIEVE_QUOTA_MAX MIB(8)

MUST_CHECK struct error *sieve_quota_get(
	struct op *op, struct mail_store *store, struct account_id account, uint64_t *ret_bytes);
MUST_CHECK struct error *sieve_quota_set(
	struct op *op, struct mail_store *store, struct account_id account, uint64_t bytes);
MUST_CHECK struct error *sieve_quota_in_force(
	struct op *op, struct mail_store *store, struct account_id account, uint64_t *ret_bytes);
