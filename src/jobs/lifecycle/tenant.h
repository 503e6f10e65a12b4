#pragma once

/* Removes a tenant with all that it has, or ends its access to a domain. After an error, repeat the
 * call. Thread-safe. */

#include "jobs/lifecycle/domain.h"
#include "jobs/lifecycle/lifecycle.h"

struct tenant_lifecycle {
	struct slice name;
	/* Templates for the tenant's users and domains. Their members `user` and `name` are not
	 * set. */
	struct lifecycle user;
	struct domain_lifecycle domain;
};

/* Revokes the tenant's tokens, and then deletes its record. Fails with ERR_INVALID while the tenant
 * has domains. */
MUST_CHECK struct error *lifecycle_remove_tenant(
	struct op *op, const struct tenant_lifecycle *life);

/* Describes what lifecycle_purge_tenant would remove. ERR_INVALID: a legal hold covers some of it,
 * or the removal would send mail that a suspension holds. */
MUST_CHECK struct error *lifecycle_plan_tenant_purge(
	struct op *op, const struct tenant_lifecycle *life, struct procedure *procedure);

/* Removes the tenant's users, aliases and domains, and then the tenant. The call returns after a
 * few seconds, so repeat it until *ret_has_more is false. It fails at anything that
 * lifecycle_plan_tenant_purge() would refuse. */
MUST_CHECK struct error *lifecycle_purge_tenant(
	struct op *op, const struct tenant_lifecycle *life, bool *ret_has_more);

/* Locks down the users of a domain that passes to another tenant, and removes the expiry rules of
 * the domain and its users. `model` is copied for each user, so its own `user` is not read. */
MUST_CHECK struct error *lifecycle_lock_domain_down(
	struct op *op, const struct lifecycle *model, struct slice domain, size_t *ret_users);
