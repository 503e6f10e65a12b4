#pragma once

#include "admin/admin_private.h"
#include "jobs/lifecycle/lifecycle.h"

/* Of the user that the path names. */
MUST_CHECK struct error *admin_lifecycle(struct admin_request *request, struct lifecycle *ret_life);

struct lifecycle admin_lifecycle_of(struct admin_request *request, const struct user_info *user);
