#pragma once

/* The first and the last step of removing a domain. Names are normalised. Any thread. */

#include "users/directory/account.h"

/* Closes the domain to new users and aliases. ERR_INVALID: the domain still has users or
 * aliases. */
MUST_CHECK struct error *domain_begin_removal(
	struct op *op, struct accounts *accounts, struct slice domain);

/* Deletes the record, after which the name is free. */
MUST_CHECK struct error *domain_end_removal(
	struct op *op, struct accounts *accounts, struct slice domain);

/* Checks whether a domain with this name once existed and has been removed. */
MUST_CHECK struct error *domain_was_removed(
	struct op *op, struct accounts *accounts, struct slice domain, bool *ret_was);
