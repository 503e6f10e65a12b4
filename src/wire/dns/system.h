#pragma once

/* Address lookups by the C library, with its hosts file, search domains and other sources. */

#include "wire/dns/dns.h"

/* Looks up the addresses of `type`, which is DNS_A or DNS_AAAA. The lookup cannot be cancelled. */
MUST_CHECK struct error *system_lookup(
	struct op *op, struct slice name, enum dns_type type, struct dns_answer *ret_answer);
