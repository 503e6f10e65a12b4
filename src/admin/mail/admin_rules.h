#pragma once

/* The routes for the administrator's rules, drop lists and DLP patterns. */

#include "admin/admin_private.h"

extern const struct admin_routes admin_rule_routes;
extern const struct admin_routes admin_rule_list_routes;
