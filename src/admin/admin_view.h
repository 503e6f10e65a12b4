#pragma once

/* Decides which stored records a restricted caller may see. A domain may have had other owners, so
 * a record is the caller's only if the record names the caller's tenant. */

#include "admin/admin_private.h"

struct admin_view {
	struct slice domains; /* a set of domains; empty: the caller sees everything */
	struct slice name;    /* the tenant of these domains; empty for the operator */
	struct uuid tenant;
	struct admin_request *request;
	/* The domain that was last read, for records without a tenant id. */
	struct domain_info last;
};

/* `domain` narrows the view to one domain that the caller may see; it may be empty. */
MUST_CHECK struct error *admin_view_open(
	struct admin_request *request, struct slice domain, struct admin_view *ret_view);

/* Returns whether `address` was the caller's when the record was written, and still is. A record
 * without a tenant id is judged by the ages of the domain and the tenant. For such a record in a
 * domain that is hosted elsewhere, `has_account` must say that the address was a user here. */
bool admin_view_has(struct admin_view *view, struct uuid recorded, struct slice address,
	uint64_t written_us, bool has_account);

/* Checks whether the account belonged to a user who was in the caller's domains when removed. */
MUST_CHECK struct error *admin_view_has_removed(
	struct admin_request *request, struct account_id account, bool *ret_has);
