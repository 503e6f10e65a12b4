#pragma once

/* Decides whether an address in stored mail has changed hands. Only the code that loads mail from
 * the queue, a repository or an outbox calls this module; all later steps read the result. Any
 * thread. */

#include "storage/schema/address_owner.h"
#include "users/directory/account.h"

/* An address has not changed hands if no tenant is recorded, if it is no longer ours, or if it was
 * the operator's and still has the same user. After an error, the caller must defer the mail. */
MUST_CHECK struct error *ownership_decide(struct op *op, struct accounts *accounts,
	struct uuid recorded, uint64_t recorded_us, struct slice address,
	struct address_owner *ret_owner);

/* Returns the tenant id that a new record must store for the address. */
MUST_CHECK struct error *ownership_to_record(struct op *op, struct accounts *accounts,
	struct address_owner owner, struct slice address, struct uuid *ret_id);

/* Returns the tenant id to store for an address that was local when the mail arrived. If its domain
 * has been removed since, the id matches no later owner. */
MUST_CHECK struct error *ownership_of_local_to_record(
	struct op *op, struct accounts *accounts, struct slice address, struct uuid *ret_id);
