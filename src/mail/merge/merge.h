#pragma once

/* Changes the home of an account: planned moves, takeovers, and the merge of what an old home
 * accepted meanwhile. docs/design/data-centres.md has the protocol. Every step may be repeated, and
 * by several nodes at once. Any thread. */

#include "mail/store/store.h"

/* After this call, the store takes over an account whose home is lost as soon as an operation needs
 * that account. */
void mail_merge_attach(struct mail_store *store);

/* Moves the account's home to the data centre `site`, unless it is there already. Fails with
 * ERR_UNAVAILABLE and the reason unless every data centre is in the state SITE_IN and responds, and
 * the account has nothing left to merge. */
MUST_CHECK struct error *account_move(
	struct op *op, struct mail_store *store, struct account_id account, unsigned site);

struct reconcile_report {
	bool is_ours; /* this data centre is, or will become, the account's home */
	bool was_taken_over;
	bool was_moved;
	bool is_waiting; /* the work waits for a data centre that is not in service yet */
	uint64_t merged_messages;
	uint64_t dropped_changes;
	uint64_t unreadable_messages; /* messages of an old generation whose rows are damaged */
};

/* Does this data centre's work on the account after a data centre has changed state. It takes the
 * account over, merges older generations, moves it here from a draining data centre, and updates
 * its account_copy. */
MUST_CHECK struct error *account_reconcile(struct op *op, struct mail_store *store,
	struct account_id account, struct reconcile_report *ret_report);
