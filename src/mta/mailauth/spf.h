#pragma once

/* SPF (RFC 7208). */

#include "mta/mailauth/result.h"
#include "wire/dns/dns.h"

struct ip_address {
	uint8_t bytes[16];
	size_t len; /* 4 or 16 */
};

/* An IPv4-mapped address is returned as IPv4, and a zone such as %eth0 is ignored. */
bool ip_address_parse(struct slice text, struct ip_address *ret_address);
struct slice ip_address_text(struct arena *arena, const struct ip_address *address);

struct spf_request {
	struct resolver *resolver;
	struct ip_address client; /* 0.0.0.0: unknown, which gives the result "none" */
	struct slice helo;
	struct slice sender;   /* empty: the HELO name is checked */
	struct slice receiver; /* our name, for explanations */
};

struct spf_result spf_check(struct op *op, const struct spf_request *request);
