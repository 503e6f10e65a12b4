#pragma once

/* The last step of every login on a connection: decides whose account the session gets. */

#include "users/auth/auth.h"

/* Decides the account for `actor`, who has authenticated and asks to log in as `other`, or as
 * itself if `other` is empty. The outcome is SASL_SIGNED_IN or SASL_WRONG. A login as another user
 * is logged with both names. */
MUST_CHECK struct error *admit_identity(struct op *op, const struct sasl_terms *terms,
	const struct auth_identity *actor, struct slice other, struct account_id *ret_account,
	enum sasl_outcome *ret_outcome);

/* Like admit_identity(), but checks the password first. If `other` is empty, `name` may have the
 * form "other*name". */
MUST_CHECK struct error *admit_password(struct op *op, const struct sasl_terms *terms,
	struct slice name, struct slice other, struct slice password,
	struct account_id *ret_account, enum sasl_outcome *ret_outcome);
