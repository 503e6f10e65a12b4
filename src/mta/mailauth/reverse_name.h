#pragma once

/* Forward-confirmed reverse DNS (RFC 8601 3). */

#include "mta/mailauth/spf.h"

/* "1.2.0.192", or the nibbles of an IPv6 address. */
struct slice ip_address_reversed(struct arena *arena, const struct ip_address *address);

/* The first name in the PTR records of `address` that leads back to it. Empty if there is none, or
 * if `address` is not an IP address. An error is temporary. */
MUST_CHECK struct error *reverse_name_find(
	struct op *op, struct resolver *resolver, struct slice address, struct slice *ret_name);
