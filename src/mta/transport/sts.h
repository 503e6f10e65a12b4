#pragma once

/* MTA-STS (RFC 8461): finds, fetches and caches the policies of recipient domains. */

#include <stdatomic.h>

#include "wire/dns/dns.h"

#define STS_POLICY_MAX KIB(64)
#define STS_ID_MAX 32

enum sts_mode { STS_NONE, STS_TESTING, STS_ENFORCE };

struct sts_policy {
	enum sts_mode mode;
	uint64_t max_age_s;
	struct slice text;  /* borrowed */
	bool is_unreadable; /* the store or a child has failed, and a policy may be in force */
};

struct engine;
struct sts_cache;
struct stored_sts_policy;

/* `engine` may be NULL. */
struct sts_cache *sts_cache_new(struct engine *engine);
void sts_cache_free(struct sts_cache *cache);

/* The mode is STS_NONE if the domain has no policy, and also after an error. An error means that
 * the domain may have a policy that is neither cached nor obtainable now. Any thread. */
MUST_CHECK struct error *sts_find(struct op *op, struct sts_cache *cache, struct resolver *resolver,
	const atomic_bool *is_cancelled, struct slice domain, struct sts_policy *ret_policy);

/* sts_parse.c */

/* Finds the policy id in a domain's TXT records. Returns false unless exactly one of them is a
 * valid STSv1 record. */
bool sts_parse_records(const struct dns_answer *answer, struct slice *ret_id);
bool sts_parse_policy(struct slice text, struct sts_policy *ret_policy);
bool sts_allows_host(const struct sts_policy *policy, struct slice host);

/* sts_fetch.c */

MUST_CHECK struct error *sts_fetch(struct op *op, struct resolver *resolver,
	const atomic_bool *is_cancelled, struct slice domain, struct slice *ret_text);

/* sts_store.c. Without an engine, nothing is stored. */

/* The body is empty if no policy is stored. */
MUST_CHECK struct error *sts_store_read(struct op *op, struct engine *engine, struct slice domain,
	struct stored_sts_policy *ret_row);
MUST_CHECK struct error *sts_store_write(struct op *op, struct engine *engine, struct slice domain,
	const struct stored_sts_policy *row);
