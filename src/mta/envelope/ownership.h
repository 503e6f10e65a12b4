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

/* Returns the tenant id to store for the alias or forwarding address that a mail came through. If
 * its domain has been removed since, the id matches no later owner. */
MUST_CHECK struct error *ownership_to_record_for_alias(
	struct op *op, struct accounts *accounts, struct slice address, struct uuid *ret_id);

/* Fails with ERR_EXISTS if the local `address` is in another tenant than `from`, and its domain has
 * got its owner after the mail arrived. An empty `from` stands for the operator. */
MUST_CHECK struct error *ownership_require_same_domain(struct op *op, struct accounts *accounts,
	struct slice from, struct slice address, uint64_t arrived_us);

/* Fails with ERR_EXISTS if the resolution of a target led into another tenant, and a domain or the
 * mailbox's address there has got its owner after the mail arrived. */
MUST_CHECK struct error *ownership_require_same_targets(struct op *op, struct accounts *accounts,
	const struct delivery_target *targets, size_t count, uint64_t arrived_us);
