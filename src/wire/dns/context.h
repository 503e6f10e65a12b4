#pragma once

/* The dns.* settings, and a libunbound context that is configured by them. */

#include "base/op.h"

struct dns_config {
	const char *resolvers;
	const char *trust_anchor;
	uint64_t timeout_ms;
};

extern struct dns_config dns_config;

struct ub_ctx;

enum dns_purpose {
	DNS_FOR_MAIL,  /* validated as dns.trust_anchor says */
	DNS_FOR_HOSTS, /* /etc/hosts comes first, and nothing is validated */
};

bool dns_validates(void);

/* On failure, *ret_setting names the setting at fault. */
MUST_CHECK struct error *dns_context_open(struct op *op, enum dns_purpose purpose,
	struct ub_ctx **ret_context, const char **ret_setting);
