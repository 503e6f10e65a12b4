#pragma once

/* What the check of a domain's DNS records must know about this node. */

#include "mta/mailauth/domain_dns.h"
#include "mta/transport/routes.h"

struct net;

/* Adds the origins of the domain's mail and the certificates to `dns`, which has its domain and
 * host. */
void admin_domain_dns_describe(
	struct op *op, const struct routes *routes, struct net *net, struct domain_dns *dns);
