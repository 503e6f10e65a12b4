#pragma once

/* Delegation as in Apache James: a delegate uses another user's whole account by its accountId. */

#include "front/jmap/core/call.h"

/* If the account is delegated to the user, and its owner may log in, replaces *inout_user by that
 * owner. */
MUST_CHECK struct error *jmap_act_in(
	struct op *op, struct account_id account, const struct jmap_user **inout_user);

MUST_CHECK struct error *james_delegate_get(struct jmap_call *call);
MUST_CHECK struct error *james_delegate_set(struct jmap_call *call);
MUST_CHECK struct error *james_delegated_account_get(struct jmap_call *call);
MUST_CHECK struct error *james_delegated_account_set(struct jmap_call *call);
