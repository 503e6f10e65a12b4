#pragma once

/* The DNS records that a domain should publish, and their comparison with what it does publish.
 * A published record is evaluated as a remote server would evaluate it, so any equivalent one is
 * accepted. */

#include "format/client_setup.h"
#include "mta/mailauth/keys.h"
#include "mta/mailauth/spf.h"
#include "wire/dns/dns.h"

enum record_purpose {
	RECORD_MX,
	RECORD_SPF,
	RECORD_DKIM,
	RECORD_DMARC,
	RECORD_PTR,
	RECORD_TLSA,
	RECORD_DAV
};
enum record_status { RECORD_OK, RECORD_MISSING, RECORD_DIFFERENT, RECORD_LOOKUP_FAILED };

struct domain_record {
	enum record_purpose purpose;
	struct slice name;          /* without the final dot */
	struct slice value;         /* for MX "10 host."; otherwise the text of a TXT record */
	const struct dkim_key *key; /* for RECORD_DKIM */
	/* Set by domain_dns_check(). */
	enum record_status status;
	const char *explanation; /* printable ASCII */
};

#define MX_HOSTS_MAX 16

#define SERVED_CHAINS_MAX 4

/* A way in which the domain's mail leaves this node without a relay. */
struct mail_origin {
	struct slice helo;
	/* If this is empty, the addresses of `host` are used. */
	struct ip_address address;
	struct slice host;
	bool lacks_v4, lacks_v6; /* no mail leaves from `host` over that address family */
};

struct domain_dns {
	struct slice domain;
	struct slice host;    /* this node's name */
	const char *mx_hosts; /* as in struct client_setup */
	/* The names of the cluster's nodes; an MX record may name any of them. */
	const struct slice *nodes;
	size_t node_count;
	const struct mail_origin *origins;
	size_t origin_count;
	/* The certificate chains that this node serves for a name, as in mta/mailauth/tlsa.h. */
	size_t (*served_chains)(struct arena *arena, void *context, struct slice name,
		struct slice ret_chains[static SERVED_CHAINS_MAX]);
	void *context;
	bool is_for_customer; /* a customer cannot correct the records of the server's name */
	/* Set by domain_dns_plan(). */
	struct domain_record records[MX_HOSTS_MAX + DKIM_KEYS_MAX + 2];
	size_t count;
	bool has_active_key;
	/* The SRV records of CalDAV and CardDAV are optional, because mail does not need them. */
	struct domain_record dav_records[2];
	size_t dav_count;
};

/* ERR_NOT_FOUND if the domain is not ours. */
MUST_CHECK struct error *domain_dns_plan(
	struct op *op, struct dkim_signer *signer, struct domain_dns *dns);

void domain_dns_check(struct op *op, struct resolver *resolver, struct domain_dns *dns);

/* Checks that each address of the origins has a PTR record which names its HELO name and resolves
 * back to the address, as receivers require. */
struct domain_record domain_dns_check_reverse(
	struct op *op, struct resolver *resolver, const struct domain_dns *dns);

/* Looks up each address of the origins in a block list (RFC 5782). RECORD_DIFFERENT: an address is
 * listed. A list that refuses the resolver counts as RECORD_LOOKUP_FAILED. */
struct domain_record domain_dns_check_block_list(
	struct op *op, struct resolver *resolver, const struct domain_dns *dns, struct slice zone);

/* Compares the TLSA records of those MX hosts of the domain that are this node with the
 * certificates that this node serves. `dns->host` counts as an MX host even before the MX record
 * names it. RECORD_MISSING: there are no TLSA records, which is no fault. */
struct domain_record domain_dns_check_tlsa(
	struct op *op, struct resolver *resolver, const struct domain_dns *dns);

/* Checks whether each name has an address, and shares one with any of the first `own_count` names.
 * ERR_TIMEOUT: some names were not looked up, and have RECORD_LOOKUP_FAILED. */
MUST_CHECK struct error *host_names_check(struct op *op, struct resolver *resolver,
	const struct slice *names, size_t count, size_t own_count,
	enum record_status *ret_statuses);

/* Returns the optional records, as lines of a zone file: those by which mail programs find the
 * server, MTA-STS, TLS reports, and SPF for HELO names. Records for another zone are written as
 * comments, and so are the results of domain_dns_check() for CalDAV and CardDAV. */
struct slice domain_dns_optional_lines(
	struct arena *arena, const struct domain_dns *dns, const struct client_setup *clients);

#define DOMAIN_DNS_OPTIONAL_HEADING \
	"; Optional: settings for mail programs, MTA-STS and TLS reports."

/* One line of a zone file, with TXT data in strings of at most 255 bytes. */
struct slice domain_record_line(struct arena *arena, const struct domain_record *record);
