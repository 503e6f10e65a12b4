#pragma once

#include "users/directory/account.h"

/* The local domain that `name` is, or is a subdomain of; the nearest, and empty if there is none.
 * DMARC aligns a subdomain with its parent, so whoever may use one can pass for the other.
 * ERR_INVALID: it is no domain name. */
MUST_CHECK struct error *hosted_domain_of(
	struct op *op, struct accounts *accounts, struct slice name, struct slice *ret_domain);
