#pragma once

/* Finds what still refers to an address: aliases, forwards, patterns, Sieve scripts and settings.
 * Each result is a phrase such as "the pattern a.* of example.org", in the operation's arena. */

#include "jobs/lifecycle/lifecycle.h"

struct referrers {
	const char **items;
	size_t count;
};

/* Adds what refers to the user's address or to `aliases`. There is no index for this, so the
 * function reads every script, for a few seconds at most. It cannot fail, and instead adds a phrase
 * that says that the list is incomplete. */
void referrers_find(struct op *op, const struct lifecycle *life, const struct slice *aliases,
	size_t alias_count, struct referrers *found);

/* For a new user, returns a sentence that lists what still refers to the address's former owner, or
 * an empty string. */
const char *referrers_of_predecessor(struct op *op, const struct lifecycle *life);
