#pragma once

/* Decides whether an address in stored mail has changed hands. The code that loads mail from
 * the queue, a repository or an outbox decides that for the recorded addresses, and all later steps
 * read the result. Addresses that are resolved only later are judged by the time at which the mail
 * arrived. Any thread. */

#include "storage/schema/address_owner.h"
#include "users/directory/account.h"

/* No tenant has this id, so a copy of a mail that records it counts as having changed hands. The
 * operator's id would not do for that: ownership_decide() would compare the new owner's account
 * with the copy's later time, and find no change. */
#define FORMER_TENANT_ID ((struct uuid){.bytes = {[15] = 2}})

/* An address has not changed hands if no tenant is recorded, if it is no longer ours, or if it was
 * the operator's and still has the same user. After an error, the caller must defer the mail. */
MUST_CHECK struct error *ownership_decide(struct op *op, struct accounts *accounts,
	struct uuid recorded, uint64_t recorded_us, struct slice address,
	struct address_owner *ret_owner);

/* Returns the tenant id that a new record must store for the address. */
MUST_CHECK struct error *ownership_to_record(struct op *op, struct accounts *accounts,
	struct address_owner owner, struct slice address, struct uuid *ret_id);

/* Checks whether the domain of `address` was added or changed hands after the mail arrived. The
 * answer is no for a domain of the tenant that has the address `exempt`. An empty `exempt` stands
 * for the operator. */
MUST_CHECK struct error *ownership_began_after(struct op *op, struct accounts *accounts,
	struct slice exempt, struct slice address, uint64_t arrived_us, bool *ret_is);

/* Fails with ERR_EXISTS if ownership_began_after() holds for `address`, or if one of its targets is
 * reached through a domain or mailbox that another tenant has got since the mail arrived. */
MUST_CHECK struct error *ownership_refuse_new_owners(struct op *op, struct accounts *accounts,
	struct slice exempt, struct slice address, const struct delivery_target *targets,
	size_t count, uint64_t arrived_us);
