#pragma once

/* Decides which TLS a host must provide, from the route, the mail, DANE and MTA-STS. */

#include "mta/transport/hosts.h"
#include "mta/transport/job.h"
#include "mta/transport/sts.h"

enum tls_level {
	TLS_NONE,
	TLS_OPPORTUNISTIC,
	TLS_ENCRYPTED, /* TLS is required but not authenticated: no TLSA record is usable */
	TLS_VERIFIED,  /* a CA has certified the host's name */
	TLS_DANE,
};

struct tls_policy {
	enum tls_level level;
	bool is_implicit;
	bool is_from_sts;     /* with TLS_OPPORTUNISTIC, the policy is in testing mode */
	bool is_for_mail;     /* only REQUIRETLS demands this level */
	const char *names[3]; /* accepted certificate names; the first is sent in SNI */
	size_t name_count;
	struct dns_record *tlsa; /* the usable records */
	size_t tlsa_count;
};

/* What is known of the recipient domain. */
struct domain_policy {
	struct host_list hosts;
	struct sts_policy sts;
	const struct error *sts_failure;
};

/* True if the recipient domain's DANE and MTA-STS policies apply to this mail. */
bool policy_follows_domain(const struct job *job);

/* Returns false if the host must not be used. */
bool policy_choose(struct job *job, struct resolver *resolver, const struct domain_policy *domain,
	const struct mail_host *host, const struct host_addresses *addresses,
	struct tls_policy *ret_policy, struct host_failure *ret_setback);

/* Appends a key for the policy. Two keys are equal only if their policies are. */
struct buf;
void policy_append_key(const struct tls_policy *policy, struct buf *key);
