#pragma once

/* Whom an address names, and whether that user has left. Groups and colleagues' forwards and
 * redirects keep naming a leaver, and skip that name. Any thread. */

#include "users/directory/account.h"

/* Follows the other spellings of a user's address: domain aliases, and the address from before a
 * rename. Aliases and patterns are addresses of their own. `name` is a stored target. */
MUST_CHECK struct error *address_follow_spelling(
	struct op *op, struct accounts *accounts, struct slice name, struct slice *ret_name);

/* Is that stored target the address of a leaver, in any spelling? */
MUST_CHECK struct error *address_names_leaver(
	struct op *op, struct accounts *accounts, struct slice name, bool *ret_does);

/* Must a script skip this address? It must for a leaver, for a removed user or alias whose
 * address only a catch-all or a pattern takes, and if the address got a new owner after `named_us`,
 * when the script began to name it. `address` may be any text. */
MUST_CHECK struct error *address_is_of_former_user(struct op *op, struct accounts *accounts,
	struct slice address, uint64_t named_us, bool *ret_is);
