#pragma once

/* Tells health what share of the logins fails through this server's own fault. */

#include "base/op.h"

/* Call it with the result of each step of a login. Wrong credentials and limits are not counted. */
void login_share_count(struct op *op, const struct error *err, bool is_logged_in);
