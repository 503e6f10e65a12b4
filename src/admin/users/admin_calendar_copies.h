#pragma once

/* The routes for the calendar service's copies of users' data. */

#include "admin/admin_private.h"

extern const struct admin_routes admin_calendar_copy_routes;
