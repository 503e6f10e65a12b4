#pragma once

/* Finds the user whom an address names, and whether that user has left. Groups, and other users'
 * forwards and redirects, keep a leaver's address but skip it. Any thread. */

#include "users/directory/account.h"

/* Resolves the other spellings of a user's address: domain aliases, and the address from before a
 * rename. Aliases and patterns are not followed, because they are addresses of their own. `name` is
 * a stored target. */
MUST_CHECK struct error *address_follow_spelling(
	struct op *op, struct accounts *accounts, struct slice name, struct slice *ret_name);

/* Checks whether the stored target `name` is the address of a leaver, in any spelling. */
MUST_CHECK struct error *address_names_leaver(
	struct op *op, struct accounts *accounts, struct slice name, bool *ret_does);

/* Checks whether a Sieve script must skip this address. The script must skip a leaver, a removed
 * user or alias whose address only a catch-all or a pattern takes, and an address that got a new
 * owner after `named_us`, when the script began to name it. `address` may be any text. */
MUST_CHECK struct error *address_is_of_former_user(struct op *op, struct accounts *accounts,
	struct slice address, uint64_t named_us, bool *ret_is);
