#pragma once

/* Takes back changes of ACLs, from the records in the table former_rights. Thread-safe. */

#include "jobs/lifecycle/ways.h"

/* Describes and ends the access that the user has given in other users' folders. It continues after
 * a failure, and returns the first error. */
MUST_CHECK struct error *given_rights_take_back(
	struct op *op, const struct lifecycle *life, struct procedure *procedure);

/* Records the colleague's entries among the leaver's `shares`, unless a hand-over has already
 * replaced one of them. */
MUST_CHECK struct error *earlier_share_record(struct op *op, const struct lifecycle *life,
	const struct ways *shares, struct account_id colleague);

/* Finds the rights to which each of the `shares` is reset if the leaver's return ends that share.
 * The result has one element for each share, and is in the operation's arena. */
MUST_CHECK struct error *earlier_shares_find(struct op *op, const struct lifecycle *life,
	const struct ways *shares, unsigned **ret_rights);

MUST_CHECK struct error *earlier_shares_forget(struct op *op, const struct lifecycle *life);
