#pragma once

/* Lets web pages of the origins in admin.cors_origins call the admin API. The pages send a token
 * themselves, so browsers never add credentials. */

#include "admin/admin_private.h"

extern const char *admin_cors_origins;

/* Returns the request's origin if that origin is allowed, and otherwise NULL. */
const char *admin_cors_origin(struct MHD_Connection *connection);

bool admin_is_preflight(const struct admin_request *request);
void admin_cors_add_headers(const struct admin_request *request, struct MHD_Response *response);
