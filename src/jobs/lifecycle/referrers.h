#pragma once

/* What still names an address: aliases, forwards, patterns, Sieve scripts and settings. Each result
 * is a phrase such as "the pattern a.* of example.org", in the operation's arena. */

#include "jobs/lifecycle/lifecycle.h"

struct referrers {
	const char **items;
	size_t count;
};

/* Adds those of the user's address, and of `aliases`. No index leads from an address to them, so it
 * reads every script, for a few seconds at most. One phrase says if the list is incomplete, so it
 * cannot fail. */
void referrers_find(struct op *op, const struct lifecycle *life, const struct slice *aliases,
	size_t alias_count, struct referrers *found);

/* For a user who has just been added: empty, or a sentence on what names the address's former
 * owner. */
const char *referrers_of_predecessor(struct op *op, const struct lifecycle *life);
