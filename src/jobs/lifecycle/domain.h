#pragma once

/* Removes a domain with all that it owns. After an error, repeat the call. Thread-safe. */

#include "storage/schema/table.h"
#include "users/directory/account.h"
#include "users/directory/tenants/tenant_links.h"

/* Everything is borrowed. */
struct domain_lifecycle {
	struct slice name; /* normalised */
	struct accounts *accounts;
	struct engine *engine;
	struct dkim_signer *signer;
	struct rule_lists *rule_lists;
	struct admin_tokens *admin_tokens;
	/* Receives the links between the domain and its tenant that the removal ends. NULL if the
	 * whole tenant is being removed. */
	struct ended_links *links;
};

/* Fails with ERR_INVALID while the domain has users or aliases. A legal hold on the domain's name
 * is kept. */
MUST_CHECK struct error *lifecycle_remove_domain(
	struct op *op, const struct domain_lifecycle *life);

/* Call it before adding a domain. It clears what the name's last owner may have left, because an
 * earlier release was interrupted or a request overlapped the removal. */
MUST_CHECK struct error *lifecycle_prepare_domain(
	struct op *op, const struct domain_lifecycle *life);

/* Does a removal have a step for this table? */
bool lifecycle_clears_for_domain(const struct table *table);
