#pragma once

/* How many recipients a login may send to in a day: the user's own limit, else the domain's, else
 * outbound.daily_recipients. Any thread. */

#include "base/setting.h"
#include "users/directory/account.h"

extern const struct setting sending_limit_settings[];
extern uint64_t sending_forward_factor;
extern bool sending_brake_is_on;

/* The owner of a limit: a user's account, or else a normalised domain. */
struct limit_owner {
	struct account_id account;
	struct slice domain;
};

/* Returns the limit that is set for the owner itself, or 0 if none is set. */
MUST_CHECK struct error *sending_limit_get(
	struct op *op, struct accounts *accounts, struct limit_owner owner, uint64_t *ret_limit);

/* A limit of 0 removes the stored one. */
MUST_CHECK struct error *sending_limit_set(
	struct op *op, struct accounts *accounts, struct limit_owner owner, uint64_t limit);

/* The limit that applies to an account in this domain, or to the domain alone; 0: none. */
MUST_CHECK struct error *sending_limit_in_force(
	struct op *op, struct accounts *accounts, struct limit_owner owner, uint64_t *ret_limit);

/* Returns how often a limit was set on this node, so that a cache can notice a change. */
uint64_t sending_limit_changes(void);
