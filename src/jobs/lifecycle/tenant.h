#pragma once

/* Removes a tenant with all that it has, or ends its access to a domain. After an error, repeat the
 * call. Any thread. */

#include "jobs/lifecycle/domain.h"
#include "jobs/lifecycle/lifecycle.h"

struct tenant_lifecycle {
	struct slice name;
	/* The models for its users and its domains, without the user and the name. */
	struct lifecycle user;
	struct domain_lifecycle domain;
};

/* Revokes its tokens, and deletes its record last. ERR_INVALID while it has domains. */
MUST_CHECK struct error *lifecycle_remove_tenant(
	struct op *op, const struct tenant_lifecycle *life);

/* Describes what lifecycle_purge_tenant would remove. ERR_INVALID: a legal hold covers some of it,
 * or the removal would send mail that a suspension holds. */
MUST_CHECK struct error *lifecycle_plan_tenant_purge(
	struct op *op, const struct tenant_lifecycle *life, struct procedure *procedure);

/* Removes its users, aliases and domains, and then the tenant. It returns after a few seconds, so
 * call it until *ret_has_more is false. It stops at whatever the plan would refuse. */
MUST_CHECK struct error *lifecycle_purge_tenant(
	struct op *op, const struct tenant_lifecycle *life, bool *ret_has_more);

/* For a domain that passes to another tenant: locks its users down, and removes its and their
 * expiry rules. `model` is copied for each user, so its own `user` is not read. */
MUST_CHECK struct error *lifecycle_lock_domain_down(
	struct op *op, const struct lifecycle *model, struct slice domain, size_t *ret_users);
