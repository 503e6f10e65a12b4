#pragma once

/* Assembles the login backend that all front ends use. */

#include "users/auth/backend.h"

struct accounts;
struct logins;
struct rules;

/* Borrows the directory and the rules. */
MUST_CHECK struct error *logins_open(
	struct op *op, struct accounts *accounts, struct rules *rules, struct logins **ret_logins);
/* Accepts NULL. */
void logins_close(struct logins *logins);

const struct auth_backend *logins_backend(const struct logins *logins);
