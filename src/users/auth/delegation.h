#pragma once

/* Decides who may log in as another user: administrators, and that user's delegates. A delegation
 * names accounts, so a new user with an old address inherits nothing. Results are in the
 * operation's arena. Any thread. */

#include "users/auth/backend.h"

struct delegate_info {
	struct slice address;
	uint64_t created_us;
	struct account_id account;
};

/* Adds a delegate; the call is idempotent. ERR_INVALID: the owner and the delegate are the same
 * user. ERR_LIMIT: the owner has too many delegates. */
MUST_CHECK struct error *delegation_grant(struct op *op, struct accounts *accounts,
	struct account_id owner, struct account_id delegate);

/* Lists the owner's delegates in order of address, without users that have been removed. */
MUST_CHECK struct error *delegation_list(struct op *op, struct accounts *accounts,
	struct account_id owner, struct delegate_info **ret_delegates, size_t *ret_count);

/* Removes a delegate. The caller ends the delegate's sessions. ERR_NOT_FOUND: the owner has no such
 * delegate. */
MUST_CHECK struct error *delegation_revoke(struct op *op, struct accounts *accounts,
	struct account_id owner, struct account_id delegate);

enum acting_right { ACTS_NOT, ACTS_AS_SELF, ACTS_AS_ADMINISTRATOR, ACTS_AS_DELEGATE };

/* Finds the right by which `actor`, who has authenticated, may log in as the user `name`. The
 * result is ACTS_NOT also if that user does not exist or is disabled. Requires
 * backend->accounts. */
MUST_CHECK struct error *delegation_authorize(struct op *op, const struct auth_backend *backend,
	const struct auth_identity *actor, struct slice name, struct auth_identity *ret_identity,
	enum acting_right *ret_right);
