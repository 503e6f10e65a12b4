#pragma once

/* Connects the handlers for users and domains to the procedures of jobs/lifecycle. */

#include "admin/admin_private.h"
#include "jobs/lifecycle/domain.h"
#include "jobs/lifecycle/lifecycle.h"

/* Fills in the lifecycle context for the user named in the request path. */
MUST_CHECK struct error *admin_lifecycle(struct admin_request *request, struct lifecycle *ret_life);

struct lifecycle admin_lifecycle_of(struct admin_request *request, const struct user_info *user);

/* Warns if anything still refers to the former owner of a new user's address. */
void admin_warn_of_predecessor(struct admin_request *request, const struct user_info *user);

/* If a request has removed links between domains (tenant_links.h), admin_answer_ended_links() turns
 * its 204 into a 200 that lists those links in these fields. */
extern const struct admin_field admin_ended_links_fields[];
void admin_answer_ended_links(struct admin_request *request, const struct ended_links *links);

/* `name` is normalised. */
struct domain_lifecycle admin_domain_lifecycle(struct admin_request *request, struct slice name);
