#pragma once

/* Ends what leads mail between a domain that leaves a tenant and the tenant's other domains, so
 * that neither the former owner nor the next one gets the other's mail. Any thread. */

#include "users/directory/account.h"

struct ended_links {
	/* The holdfastctl commands that recreate them, in the operation's arena. */
	const char **commands;
	size_t count;
};

/* Ends domain aliases, and takes such targets out of catch-alls, patterns, aliases and forwards.
 * `domain` is normalised, and may have been deleted. It can be repeated. Each command is also
 * logged before its link ends, because an error loses the result. */
MUST_CHECK struct error *tenant_end_links(struct op *op, struct accounts *accounts,
	struct slice tenant, struct slice domain, struct ended_links *inout_links);
/* Ends in the same way whatever leads mail from `domain` to any other domain. */
MUST_CHECK struct error *domain_end_outside_links(struct op *op, struct accounts *accounts,
	struct slice domain, struct ended_links *inout_links);
