#pragma once

/* The first and the last step of removing a domain. Names are normalised. Any thread. */

#include "users/directory/account.h"

/* Closes the domain to new users and aliases. ERR_INVALID while it has any. */
MUST_CHECK struct error *domain_begin_removal(
	struct op *op, struct accounts *accounts, struct slice domain);

/* Deletes the record, after which the name is free. */
MUST_CHECK struct error *domain_end_removal(
	struct op *op, struct accounts *accounts, struct slice domain);

/* Did a domain with this name exist, which does not now? */
MUST_CHECK struct error *domain_was_removed(
	struct op *op, struct accounts *accounts, struct slice domain, bool *ret_was);
