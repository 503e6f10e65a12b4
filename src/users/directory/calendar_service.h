#pragma once

/* The server's settings and health checks for the calendar service that etc/calendars sets up. Any
 * thread. */

#include "base/health.h"
#include "base/setting.h"
#include "users/directory/account.h"

extern const struct setting calendar_settings[];

bool calendars_are_set_up(void);

/* Calendars are offered to a user if they are set up and the user is not a tenant's. */
MUST_CHECK struct error *calendars_are_offered(
	struct op *op, struct accounts *accounts, struct slice address, bool *ret_are);

/* Adds the problems that the calendar service reports, or a finding that the service has stopped
 * reporting. */
void calendars_find_faults(struct op *op, struct health_report *report);
