#pragma once

/* Decides whether an address in stored mail has changed hands. The code that loads mail from
 * the queue, a repository or an outbox decides that for the recorded addresses, and all later steps
 * read the result. Addresses that are resolved only later are judged by the time at which the mail
 * arrived. Any thread. */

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

/* Checks whether the domain of `address` was added or changed hands after the mail arrived. A
 * domain in the same tenant as the address `from` does not count. An empty `from` stands for the
 * operator. */
MUST_CHECK struct error *ownership_is_newer(struct op *op, struct accounts *accounts,
	struct slice from, struct slice address, uint64_t arrived_us, bool *ret_is);

/* Fails with ERR_EXISTS if ownership_is_newer() holds for `address`, or if one of its targets is
 * reached through another tenant's domain or mailbox whose owner is newer than the mail. */
MUST_CHECK struct error *ownership_refuse_new_owners(struct op *op, struct accounts *accounts,
	struct slice from, struct slice address, const struct delivery_target *targets,
	size_t count, uint64_t arrived_us);
