#pragma once

/* Finds the hosts that take a domain's mail, and their addresses (RFC 5321 5.1). */

#include "mta/transport/routes.h"
#include "wire/dns/dns.h"

struct host_list {
	const struct mail_host *items; /* in the order to try them */
	size_t count;
	bool is_implicit;            /* the domain has no MX record, or is an address literal */
	bool is_secure;              /* the MX lookup was validated by DNSSEC */
	struct slice canonical_name; /* the domain's canonical name */
	/* If there are no hosts: the permanent failure. */
	const char *status, *reason;
};

/* Leaves out `own_name` and every host that is not preferred to it. Every error is temporary. */
MUST_CHECK struct error *hosts_find(struct op *op, struct resolver *resolver, struct slice domain,
	struct slice own_name, struct host_list *ret_list);

#define HOST_ADDRESSES_MAX 4

struct host_addresses {
	union smtp_socket_address items[HOST_ADDRESSES_MAX]; /* the families alternate */
	size_t count;
	bool is_literal;
	bool is_secure;
	struct slice canonical_name;
};

/* `route` limits the address families; NULL allows both. Every error is temporary. */
MUST_CHECK struct error *host_find_addresses(struct op *op, struct resolver *resolver,
	const struct route *route, const struct mail_host *host,
	struct host_addresses *ret_addresses);
