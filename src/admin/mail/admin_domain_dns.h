#pragma once

/* What the check of a domain's DNS records must know about this node. */

#include "mta/mailauth/domain_dns.h"
#include "mta/transport/routes.h"

struct accounts;
struct net;

/* Adds the origins of the domain's mail and the certificates to `dns`, which has its domain and
 * host. */
MUST_CHECK struct error *admin_domain_dns_describe(struct op *op, struct accounts *accounts,
	const struct routes *routes, struct net *net, struct domain_dns *dns);
