#pragma once

/* Completes login names that have no domain. */

#include "base/setting.h"

extern const struct setting login_name_settings[];

/* ERR_INVALID: auth.default_domain is not a domain name. */
MUST_CHECK struct error *login_name_check_settings(struct op *op);

/* Appends auth.default_domain to a name without "@", in the arena. Any other name is returned
 * unchanged. */
struct slice login_name_qualify(struct op *op, struct slice name);
