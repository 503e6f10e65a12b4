#pragma once

/* Checks the server-wide rights that settings give to addresses. A later owner of a listed address
 * does not have the rights until an administrator confirms them. Any thread. */

#include "users/directory/account.h"

enum server_right { SERVER_RIGHT_CONSOLE, SERVER_RIGHT_IMPERSONATION, SERVER_RIGHT_COUNT };

extern const char *const server_right_settings[SERVER_RIGHT_COUNT];

/* The value of admin.users. */
extern const char *admin_users;

/* `address` is normalised. */
bool server_right_is_listed(
	struct op *op, struct accounts *accounts, enum server_right right, struct slice address);

static inline bool server_rights_need_confirming(const struct user_info *user)
{
	return user->successor_since_us && !user->has_confirmed_rights;
}

MUST_CHECK struct error *server_right_check(struct op *op, struct accounts *accounts,
	enum server_right right, struct slice address, bool *ret_has);
