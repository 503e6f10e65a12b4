#pragma once

/* Decides which stored records a restricted caller may see. A domain may have had other owners, so
 * a record is the caller's only if the tenant that it records is. */

#include "admin/admin_private.h"

struct admin_view {
	struct slice domains; /* a set; empty: the caller sees everything */
	struct slice name;    /* of their tenant; empty for the operator */
	struct uuid tenant;
	struct admin_request *request;
	/* The domain that was last read, for records without a tenant id. */
	struct domain_info last;
};

/* `domain` narrows the view to one domain that the caller may see; it may be empty. */
MUST_CHECK struct error *admin_view_open(
	struct admin_request *request, struct slice domain, struct admin_view *ret_view);

/* Was `address` the caller's when the record was written, and is it still? A record without a
 * tenant id is judged by the ages of the domain and the tenant. `has_account` says that the
 * address was a user here, which matters then for a domain that is hosted elsewhere. */
bool admin_view_has(struct admin_view *view, struct uuid recorded, struct slice address,
	uint64_t written_us, bool has_account);

/* Was this the account of a user who was the caller's at the removal? */
MUST_CHECK struct error *admin_view_has_removed(
	struct admin_request *request, struct account_id account, bool *ret_has);
