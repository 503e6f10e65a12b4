#pragma once

/* Removes the links, such as aliases and forwards, that lead mail between a domain that leaves a
 * tenant and the tenant's other domains. Then neither the former nor the next owner gets the
 * other's mail. Any thread. */

#include "users/directory/account.h"

struct ended_links {
	/* The holdfastctl commands that recreate the links, in the operation's arena. */
	const char **commands;
	size_t count;
};

/* Removes the domain aliases that link `domain` with the tenant's other domains, and takes linking
 * targets out of catch-alls, patterns, aliases and forwards. `domain` is normalised, and may have
 * been deleted. The call is idempotent. Each command is also logged before its link is removed,
 * because an error loses the result. */
MUST_CHECK struct error *tenant_end_links(struct op *op, struct accounts *accounts,
	struct slice tenant, struct slice domain, struct ended_links *inout_links);
/* Like tenant_end_links(), but removes the links from `domain` to any other domain. */
MUST_CHECK struct error *domain_end_outside_links(struct op *op, struct accounts *accounts,
	struct slice domain, struct ended_links *inout_links);
