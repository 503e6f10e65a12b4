#pragma once

/* The routes that Lua scripts register. */

#include "front/admin/admin_private.h"

extern const struct admin_routes admin_extension_routes;
