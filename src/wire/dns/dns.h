#pragma once

/* DNS lookups. A lookup blocks the calling thread, and any thread may make one. */

#include "base/op.h"

enum dns_type {
	DNS_A = 1,
	DNS_CNAME = 5,
	DNS_PTR = 12,
	DNS_MX = 15,
	DNS_TXT = 16,
	DNS_AAAA = 28,
	DNS_SRV = 33,
	DNS_TLSA = 52,
};

struct dns_record {
	/* A, AAAA: 4 or 16 bytes. CNAME, MX, PTR, SRV: the name without its final dot, empty for
	 * the root. TXT: its strings, concatenated. TLSA: the record's data. */
	struct slice data;
	uint16_t preference; /* MX, SRV */
	uint16_t port;       /* SRV */
};

struct dns_answer {
	struct dns_record *records;
	size_t count;
	bool name_exists;            /* false: NXDOMAIN */
	bool is_secure;              /* validated by DNSSEC, also if there are no records */
	struct slice canonical_name; /* after following CNAMEs */
};

struct resolver {
	struct error *(*lookup)(struct resolver *resolver, struct op *op, struct slice name,
		enum dns_type type, struct dns_answer *ret_answer);
};

/* `name` is ASCII. A name or a record that does not exist is an answer, not an error.
 * ERR_INVALID: this cannot be a DNS name. ERR_UNAVAILABLE, ERR_TIMEOUT: the lookup failed or its
 * answer is bogus; try again later. ERR_INTERNAL: likewise, but the fault is this server's, so
 * it is no reason to do without the record. */
MUST_CHECK static inline struct error *dns_lookup(struct op *op, struct resolver *resolver,
	struct slice name, enum dns_type type, struct dns_answer *ret_answer)
{
	return resolver->lookup(resolver, op, name, type, ret_answer);
}
