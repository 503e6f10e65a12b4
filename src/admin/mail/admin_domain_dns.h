#pragma once

/* Gives the check of a domain's DNS records the facts that it needs about this node. */

#include "mta/mailauth/domain_dns.h"
#include "mta/transport/routes.h"

struct accounts;
struct admin_request;
struct net;

/* Adds the origins of the domain's mail and the certificates to `dns`, whose domain and host must
 * be set. */
MUST_CHECK struct error *admin_domain_dns_describe(struct op *op, struct accounts *accounts,
	const struct routes *routes, struct net *net, struct domain_dns *dns);

/* Checks whether the domain's MX records might lead to another server, which includes a failed
 * lookup. *ret_reason explains why, and is NULL if the records lead here, or if the domain has
 * neither MX records nor an address. */
MUST_CHECK struct error *admin_domain_may_be_elsewhere(
	struct admin_request *request, struct slice domain, const char **ret_reason);

/* Plans the records of the domain that the request's path names, and compares them with DNS. */
MUST_CHECK struct error *admin_domain_dns_check(
	struct admin_request *request, struct domain_dns *ret_dns);
