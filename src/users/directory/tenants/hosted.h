#pragma once

/* Relates a domain name to the local domains. */

#include "users/directory/account.h"

/* Finds the nearest local domain that is `name` or a parent of `name`; the result is empty if there
 * is none. DMARC aligns a subdomain with its parent, so a sender who may use either domain can pass
 * for the other. ERR_INVALID: `name` is not a domain name. */
MUST_CHECK struct error *hosted_domain_of(
	struct op *op, struct accounts *accounts, struct slice name, struct slice *ret_domain);
