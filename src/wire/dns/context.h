#pragma once

/* The dns.* settings, and a libunbound context that is configured by them. */

#include <limits.h>
#include <net/if.h>
#include <netinet/in.h>

#include "base/op.h"

#define RESOLV_CONF "/etc/resolv.conf"
#define DNS_UPSTREAMS_MAX 64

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

union dns_address {
	struct sockaddr any;
	struct sockaddr_in v4;
	struct sockaddr_in6 v6;
};

/* All that a context needs. It has no pointers, because it is copied to the child. */
struct dns_setup {
	enum dns_purpose purpose;
	char trust_anchor[PATH_MAX]; /* empty: nothing is validated */
	union dns_address upstreams[DNS_UPSTREAMS_MAX];
	char interfaces[DNS_UPSTREAMS_MAX][IF_NAMESIZE]; /* of link-local ones; else empty */
	size_t count;
};

/* Reads the settings or resolv.conf, and checks that libunbound accepts the result. On failure,
 * *ret_setting names the setting at fault. */
MUST_CHECK struct error *dns_setup_read(struct op *op, enum dns_purpose purpose,
	struct dns_setup *ret_setup, const char **ret_setting);

/* Configures the context. This reads all of its files, so the context needs none afterwards. */
MUST_CHECK struct error *dns_context_configure(
	struct op *op, const struct dns_setup *setup, struct ub_ctx *context);

/* Returns the index of the interface with this name or number. Returns 0 and sets errno if the
 * interface is unknown. */
uint32_t dns_interface_number(const char *name);
