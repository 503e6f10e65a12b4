#pragma once

/* The directory's functions for how users get and use their passwords. Any thread. */

#include "users/directory/account.h"

/* Sets the password of an enabled user who still has the account and the hash in `before`. Of
 * concurrent calls on any nodes, at most one succeeds. ERR_DENIED: the user has changed. */
MUST_CHECK struct error *user_replace_password(struct op *op, struct accounts *accounts,
	const struct user_info *before, const struct password_record *password);

/* Returns a number that changes whenever the domain is created or changes its tenant. The number is
 * not cached. */
MUST_CHECK struct error *domain_owned_since(
	struct op *op, struct accounts *accounts, struct slice domain, uint32_t *ret_revision);

/* Checks whether the domain requires two-step login. `name` is a normalised address or domain. The
 * result is cached for a few seconds. */
MUST_CHECK struct error *domain_requires_two_step(
	struct op *op, struct accounts *accounts, struct slice name, bool *ret_does);
MUST_CHECK struct error *domain_require_two_step(
	struct op *op, struct accounts *accounts, struct slice domain, bool requires_it);

/* Checks whether the address is in one of our domains and has never been anything but an unknown
 * recipient. A catch-all may receive the address's mail. */
MUST_CHECK struct error *address_is_unclaimed(
	struct op *op, struct accounts *accounts, const struct address *address, bool *ret_is);
