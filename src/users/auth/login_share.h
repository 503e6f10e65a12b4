#pragma once

/* Reports to the health check what share of logins fails through this server's own fault. */

#include "base/op.h"

/* Counts the result of a login step; call it after each step. Wrong credentials and limits are not
 * counted. */
void login_share_count(struct op *op, const struct error *err, bool is_logged_in);
