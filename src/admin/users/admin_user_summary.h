#pragma once

/* Adds details to the entries in a list of users. */

#include "admin/admin_private.h"

/* Adds "name", "used" and "last_login_us" to a user's entry in a list. */
MUST_CHECK struct error *admin_add_user_details(
	struct admin_request *request, const struct user_info *user, json_t *entry);
