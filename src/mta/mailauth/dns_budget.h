#pragma once

/* A resolver for the lookups of one operation. The lookups share a deadline, and each distinct
 * question is asked once. Answers live in the operation's arena. */

#include "wire/dns/dns.h"

struct dns_budget {
	struct resolver resolver; /* the interface for callers */
	struct resolver *inner;
	uint64_t deadline_ns;    /* monotonic; may be changed between lookups */
	struct error *cancelled; /* set once the inner resolver was cancelled */
	struct remembered_lookup *lookups;
};

struct dns_budget dns_budget_of(struct resolver *inner, uint64_t deadline_ns);
