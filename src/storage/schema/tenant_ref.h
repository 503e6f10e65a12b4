#pragma once

/* How a stored record names the tenant that it belonged to when it was written. Domains change
 * hands and names are reused, so only the id decides. */

#include "base/uuid.h"

/* The owner of the domains that have no tenant. No tenant has this id. */
#define OPERATOR_TENANT_ID ((struct uuid){.bytes = {[15] = 1}})

struct tenant_ref {
	struct uuid id;    /* nil: none, or the record is from before feature level 6 */
	struct slice name; /* to find the tenant's own record; empty for the operator */
};

/* The tenants of a mail's submitting user, its recipient as given, and its final target. Each may
 * be nil, like tenant_ref.id. */
struct mail_tenants {
	struct uuid user, recipient, target;
};
