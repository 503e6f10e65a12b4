#pragma once

/* DMARC policy discovery and identifier alignment, by DNS tree walk (RFC 9989 4.10). The walks
 * repeat lookups, so the resolver should be a dns_budget. */

#include "mta/mailauth/dmarc_record.h"
#include "wire/dns/dns.h"

struct dmarc_discovery {
	struct slice domain;
	struct error *failure; /* a failed lookup; the other members are then unknown */
	bool is_found;
	struct slice found_at; /* the domain, or the parent whose record applies */
	struct dmarc_record record;
	enum dmarc_policy policy; /* which of the record's policies applies */
};

struct dmarc_discovery dmarc_discover(
	struct op *op, struct resolver *resolver, struct slice domain);

/* AUTH_PASS, AUTH_FAIL or AUTH_TEMPERROR: whether SPF or DKIM passed for an aligned domain. */
enum auth_result dmarc_align(struct op *op, struct resolver *resolver,
	const struct dmarc_discovery *discovery, const struct auth_results *results);

/* Evaluates DMARC from the SPF and DKIM results. */
struct dmarc_result dmarc_evaluate(struct op *op, struct resolver *resolver,
	const struct dmarc_discovery *discovery, const struct auth_results *results);
