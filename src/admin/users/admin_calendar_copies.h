#pragma once

#include "admin/admin_private.h"

extern const struct admin_routes admin_calendar_copy_routes;
