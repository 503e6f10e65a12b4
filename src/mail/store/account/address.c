/* Changes the address in an account's head. */

#include "mail/store/account/address.h"

#include "mail/store/internal.h"

static struct error *plan_address(struct op *op, struct commit_plan *plan, void *context)
{
	const struct slice *address = context;
	if (slice_equal(plan_state(plan)->address, *address))
		return NULL;
	plan_state(plan)->address = *address;
	plan_log(plan, SLICE(""));
	return NULL;
}

struct error *mail_store_set_address(
	struct op *op, struct mail_store *store, struct account_id account, struct slice address)
{
	struct commit_change change = {
		.plan = plan_address, .context = &address, .commits_if_noop = true};
	return commit_run(op, store->commit, account, &change);
}
