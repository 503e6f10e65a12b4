#pragma once

/* Verifies the DKIM signatures of a message (RFC 6376 6). */

#include "mta/mailauth/authors.h"
#include "mta/mailauth/result.h"
#include "wire/dns/dns.h"

/* Verifies at most `limit` signatures, beginning with those that could align with an author, and
 * returns the number of results. */
size_t dkim_verify(struct op *op, struct resolver *resolver, struct split_message *message,
	const struct authors *authors, size_t limit, struct dkim_result **ret_results);
